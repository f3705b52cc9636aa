package hapax.internal;

import java.util.Optional;

/** When a broker got the message that this thread handles. A listener sets it, and each {@code execute} in the thread sends it. */
public final class QueuedAt {
    private static final ThreadLocal<Long> TIME_MS = new ThreadLocal<>();

    private QueuedAt() {}

    public static Optional<Long> current() {
        return Optional.ofNullable(TIME_MS.get());
    }

    public static void set(long timeMs) {
        TIME_MS.set(timeMs);
    }

    public static void clear() {
        TIME_MS.remove();
    }
}
