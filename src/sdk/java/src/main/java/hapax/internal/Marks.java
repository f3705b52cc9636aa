package hapax.internal;

import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;

/** What the claims of a client share: whether they may ask for the mark, and the nonces that they have given up. */
public final class Marks {
    static final int GIVING_UP_MAX = 1024;

    private static final long REFUSAL_BACKOFF_MS = 60_000;
    private static final int THREADS_MAX = 8;

    private final Obligations unreleased = new Obligations("an unanswered claim, whose work did not run, may leave %s in doubt");
    private final ExitHook exitHook = new ExitHook();
    private final AtomicInteger givingUp = new AtomicInteger();
    private final ScheduledExecutorService threads = Background.pool(THREADS_MAX);
    private volatile long refusedUntil = Long.MIN_VALUE;

    boolean mayAsk() {
        return Clock.now() >= refusedUntil && givingUp.get() < GIVING_UP_MAX;
    }

    void refused() {
        refusedUntil = Clock.now() + REFUSAL_BACKOFF_MS;
    }

    /** The claims that may need a release, until a node has answered one. */
    public Obligations unreleased() {
        return unreleased;
    }

    public ExitHook exitHook() {
        return exitHook;
    }

    /** Counts the nonces whose release is not final. */
    AtomicInteger givingUp() {
        return givingUp;
    }

    ScheduledExecutorService threads() {
        return threads;
    }
}
