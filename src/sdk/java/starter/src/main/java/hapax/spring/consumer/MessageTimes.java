package hapax.spring.consumer;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.internal.QueuedAt;
import hapax.spring.HapaxProperties;
import java.util.OptionalLong;
import java.util.stream.LongStream;

/**
 * When a broker first got a message. A key may have expired since then, so each claim of a listener carries that time.
 * A parked copy has a new timestamp, and keeps the first one in a header.
 */
final class MessageTimes {
    /** Milliseconds since 1970, in decimal digits. */
    static final String HEADER = "hapax-queued-at-ms";

    private MessageTimes() {}

    /** Dates the claims of this thread until {@link QueuedAt#clear}. */
    static void enter(OptionalLong timeMs, HapaxProperties.Consumers options) {
        QueuedAt.clear();
        long floorMs = options.startedAt() == null ? 0 : options.startedAt().toEpochMilli();
        timeMs.ifPresent(time -> QueuedAt.set(Math.max(time, floorMs)));
    }

    /** Empty unless the value of a header is a time. */
    static LongStream parse(Object value) {
        String text = value instanceof byte[] bytes ? new String(bytes, UTF_8) : String.valueOf(value);
        return text.matches("[0-9]{1,18}") ? LongStream.of(Long.parseLong(text)) : LongStream.empty();
    }

    /** A time of 0 or less is a producer's way to give none. */
    static OptionalLong earliest(LongStream timesMs) {
        return timesMs.filter(time -> time > 0).min();
    }
}
