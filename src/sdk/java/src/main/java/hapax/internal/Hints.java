package hapax.internal;

import java.net.URI;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;

/**
 * Moves calls to the configured node that an answer names as the leader.
 *
 * <p>A hint that names a node that has failed is ignored for a time. The time doubles until that node answers, because its peers
 * may reach a node that this client cannot.
 */
final class Hints {
    static final String HEADER = "Hapax-Leader";

    private static final long MOVE_INTERVAL_MS = 1000; // In case nodes name each other.
    private static final long BACKOFF_MIN_MS = 10_000;
    private static final long BACKOFF_MAX_MS = 300_000;

    private final List<String> names;
    private final AtomicInteger preferred;
    private final LongSupplier clock;
    private final long[] backoffMs;
    private final long[] avoidedUntil;
    private long staysUntil = Long.MIN_VALUE;

    Hints(List<URI> nodes, AtomicInteger preferred, LongSupplier clock) {
        names = nodes.stream().map(Hints::name).toList();
        this.preferred = preferred;
        this.clock = clock;
        backoffMs = new long[nodes.size()];
        avoidedUntil = new long[nodes.size()];
        Arrays.fill(avoidedUntil, Long.MIN_VALUE);
    }

    private static String name(URI node) {
        int defaultPort = node.getScheme().equals("https") ? 443 : 80;
        return node.getHost().toLowerCase(Locale.ROOT) + ":" + (node.getPort() < 0 ? defaultPort : node.getPort());
    }

    /** {@code hint} is empty if the answer has none. */
    synchronized void answered(int node, String hint) {
        backoffMs[node] = 0;
        int leader = names.indexOf(hint.toLowerCase(Locale.ROOT));
        if (leader < 0 || leader == node) {
            return;
        }
        long now = clock.getAsLong();
        if (now >= avoidedUntil[leader] && now >= staysUntil) {
            preferred.set(leader);
            staysUntil = now + MOVE_INTERVAL_MS;
        }
    }

    synchronized void failed(int node) {
        long now = clock.getAsLong();
        if (backoffMs[node] == 0 || now >= avoidedUntil[node]) { // Calls that fail together count once.
            backoffMs[node] = Math.min(Math.max(backoffMs[node] * 2, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
        }
        avoidedUntil[node] = now + backoffMs[node];
    }
}
