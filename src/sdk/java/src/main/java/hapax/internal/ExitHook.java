package hapax.internal;

import java.util.HashSet;
import java.util.Set;

/**
 * Delays the exit of the JVM, for at most the time of one call, until each give-up of a client has been answered once. The
 * shutdown hook exists only while one has not, so that it keeps neither a client nor its class loader alive.
 */
final class ExitHook {
    private final Set<GiveUp> unanswered = new HashSet<>();
    private Thread hook;

    synchronized void add(GiveUp giveUp, long timeoutMs) {
        unanswered.add(giveUp);
        if (hook == null) {
            hook = new Thread(null, () -> await(timeoutMs), "hapax-exit", 0, false);
            unlessExiting(() -> Runtime.getRuntime().addShutdownHook(hook));
        }
    }

    synchronized void remove(GiveUp giveUp) {
        if (unanswered.remove(giveUp) && unanswered.isEmpty()) {
            unlessExiting(() -> Runtime.getRuntime().removeShutdownHook(hook));
            hook = null;
            notifyAll();
        }
    }

    private synchronized void await(long timeoutMs) {
        long until = Clock.now() + timeoutMs;
        try {
            for (long left = timeoutMs; !unanswered.isEmpty() && left > 0; left = until - Clock.now()) {
                wait(left);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void unlessExiting(Runnable change) {
        try {
            change.run();
        } catch (IllegalStateException e) {
            // The hooks have started, and cannot be changed.
        }
    }
}
