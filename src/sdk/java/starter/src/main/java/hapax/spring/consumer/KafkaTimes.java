package hapax.spring.consumer;

import java.math.BigInteger;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;

/** When Kafka first got a record. */
final class KafkaTimes {
    /** Where Spring's retry topics and dead-letter topics keep the first timestamp, as a big-endian number. */
    private static final Set<String> OF_SPRING =
            Set.of("retry_topic-original-timestamp", "kafka_dlt-original-timestamp", "kafka_original-timestamp");

    private KafkaTimes() {}

    static OptionalLong of(ConsumerRecord<?, ?> record) {
        LongStream kept = Stream.of(record.headers().toArray()).flatMapToLong(KafkaTimes::of);
        return MessageTimes.earliest(LongStream.concat(LongStream.of(record.timestamp()), kept));
    }

    private static LongStream of(Header header) {
        byte[] value = header.value();
        if (OF_SPRING.contains(header.key()) && value != null && value.length > 0 && value.length <= Long.BYTES) {
            return LongStream.of(new BigInteger(value).longValue());
        }
        return header.key().equals(MessageTimes.HEADER) ? MessageTimes.parse(value) : LongStream.empty();
    }
}
