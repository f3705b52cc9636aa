package hapax.internal;

import java.util.IdentityHashMap;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Delays the exit of the JVM for a client's running work and unrecorded outcomes, and until each give-up has been answered once.
 * The shutdown hook exists only while there is one of these, so that it keeps neither a client nor its class loader alive.
 *
 * <p>New work is paused during a shutdown, since the JVM would halt in the middle of it. It is not refused: another hook may keep
 * the JVM alive in order to run it.
 */
public final class ExitHook {
    public static final long WORK_TIMEOUT_MS = 30_000;

    private static final long HALT_TIMEOUT_MS = 3000; // A JVM that outlives this hook for so long waits for another one.
    private static final long PAUSE_MAX_MS = 10_000; // Running work may wait for the new work.

    /** A give-up has no {@code address}, and only running work has a {@code thread}. */
    private record Delay(long timeoutMs, Address address, Thread thread) {}

    private final Map<Object, Delay> delays = new IdentityHashMap<>();
    private Thread hook;
    private boolean isExiting;
    private long pausedUntil;

    /** Adds work that is about to claim its key. Unless it is part of running work, it first waits out the pause. */
    public synchronized void enter(Object owner, Address address, boolean isNested) {
        register();
        try {
            while (isExiting && !isNested && Clock.now() < pausedUntil) {
                wait(Math.max(pausedUntil - Clock.now(), 1));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // The claim then fails.
        }
        addWork(owner, address);
    }

    synchronized void addWork(Object owner, Address address) {
        add(owner, new Delay(WORK_TIMEOUT_MS, address, Thread.currentThread()));
    }

    synchronized void addOutcome(Ending ending, Address address) {
        add(ending, new Delay(WORK_TIMEOUT_MS, address, null));
    }

    synchronized void add(GiveUp giveUp, long timeoutMs) {
        add(giveUp, new Delay(timeoutMs, null, null));
    }

    private void add(Object owner, Delay delay) {
        delays.put(owner, delay);
        register();
    }

    public synchronized void remove(Object owner) {
        delays.remove(owner);
        unregisterIfIdle();
    }

    /** The application has closed the client, and so has waited for as long as it wants to. */
    public synchronized void forgetWork() {
        delays.values().removeIf(delay -> delay.address != null);
        unregisterIfIdle();
    }

    private void register() {
        if (hook == null && !isExiting) {
            try {
                hook = new Thread(null, this::await, "hapax-exit", 0, false);
                Runtime.getRuntime().addShutdownHook(hook);
            } catch (IllegalStateException hooksHaveStarted) {
                pause(HALT_TIMEOUT_MS);
            }
        }
    }

    private void unregisterIfIdle() {
        if (delays.isEmpty() && hook != null && !isExiting) {
            try {
                Runtime.getRuntime().removeShutdownHook(hook);
                hook = null;
            } catch (IllegalStateException hooksHaveStarted) {
                pause(PAUSE_MAX_MS);
            }
        }
        notifyAll();
    }

    private void pause(long timeMs) {
        isExiting = true;
        pausedUntil = Clock.now() + timeMs;
        notifyAll();
    }

    private synchronized void await() {
        long began = Clock.now();
        pause(PAUSE_MAX_MS);
        try {
            for (long left = timeoutMs(); left > 0; left = began + timeoutMs() - Clock.now()) {
                wait(left);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }

        pause(HALT_TIMEOUT_MS);
        delays.values().stream().filter(delay -> delay.address != null).map(delay -> delay.address.toString()).distinct()
                .forEach(address -> Log.error("the JVM is exiting, and the outcome of " + address + " is not recorded"));
    }

    private long timeoutMs() {
        return delays.values().stream().filter(delay -> !callsExit(delay.thread)).mapToLong(Delay::timeoutMs).max().orElse(0);
    }

    /** Such work waits for this hook. */
    private static boolean callsExit(Thread thread) {
        return thread != null && Stream.of(thread.getStackTrace()).anyMatch(it -> it.getClassName().equals("java.lang.Shutdown"));
    }
}
