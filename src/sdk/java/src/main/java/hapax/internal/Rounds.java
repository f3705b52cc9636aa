package hapax.internal;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The node that one call asks next. Each call makes its own rounds, so concurrent calls cannot send each other back to a node
 * that failed. They share only the node to begin with.
 */
final class Rounds {
    enum Failure { BUSY, BROKEN, SILENT }

    private final AtomicInteger preferred;
    private final int count;
    private final Map<Integer, Failure> tried = new HashMap<>();
    private int node;
    private boolean isFirst = true;

    Rounds(AtomicInteger preferred, int count) {
        this.preferred = preferred;
        this.count = count;
        node = preferred.get();
    }

    int node() {
        return node;
    }

    boolean isFirst() {
        return isFirst;
    }

    void answered() {
        preferred.updateAndGet(current -> tried.containsKey(current) ? node : current);
    }

    void failed(Failure failure) {
        preferred.compareAndSet(node, (node + 1) % count);
        tried.put(node, failure);
        if (tried.size() == count) {
            // A busy node will serve soon; waiting for a silent one again would use up the call's time.
            boolean isAnyBusy = tried.containsValue(Failure.BUSY);
            tried.values().removeIf(it -> it != Failure.SILENT || !isAnyBusy);
            isFirst = false;
        }
        do {
            node = (node + 1) % count;
        } while (tried.containsKey(node));
    }
}
