package hapax.internal;

import java.util.IdentityHashMap;
import java.util.Map;

/** The claims that a client holds and the outcomes that it has not yet recorded: what closing it waits for. */
public final class Obligations {
    private final Map<Object, Address> open = new IdentityHashMap<>();
    private final String loss;
    private volatile boolean isClosed;

    /** For claims that are held, and their outcomes. */
    public Obligations() {
        this("the outcome of %s is not recorded");
    }

    /** {@code loss} says what an open one means at the close; {@code %s} is its address. */
    Obligations(String loss) {
        this.loss = loss;
    }

    public void requireOpen() {
        if (isClosed) {
            throw new IllegalStateException("the client is closed");
        }
    }

    /** Adds a claim whose work has not begun, unless the client is closed. */
    synchronized void admit(Object owner, Address address) {
        requireOpen();
        add(owner, address);
    }

    synchronized void add(Object owner, Address address) {
        open.put(owner, address);
    }

    synchronized void remove(Object owner) {
        open.remove(owner);
        notifyAll();
    }

    /** Returns whether none is left. */
    public synchronized boolean close(long timeoutMs) {
        isClosed = true;
        return await(timeoutMs);
    }

    /** The same, but new work is still admitted. */
    public synchronized boolean await(long timeoutMs) {
        long until = Clock.now() + timeoutMs;
        try {
            for (long left = timeoutMs; !open.isEmpty() && left > 0; left = until - Clock.now()) {
                wait(left);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        open.values().forEach(address -> Log.error("the client is closing, and " + loss.formatted(address)));
        return open.isEmpty();
    }
}
