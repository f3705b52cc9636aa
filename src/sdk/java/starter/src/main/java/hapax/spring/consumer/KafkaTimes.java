package hapax.spring.consumer;

import hapax.internal.QueuedAt;
import hapax.spring.HapaxProperties;
import java.math.BigInteger;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.CompositeRecordInterceptor;
import org.springframework.kafka.listener.RecordInterceptor;

/** Dates the claims that a listener makes for a record. */
record KafkaTimes<K, V>(HapaxProperties.Consumers options) implements RecordInterceptor<K, V> {
    /** Where Spring's retry topics and dead-letter topics keep the first timestamp, as a big-endian number. */
    private static final Set<String> OF_SPRING =
            Set.of("retry_topic-original-timestamp", "kafka_dlt-original-timestamp", "kafka_original-timestamp");

    /** Keeps the application's own interceptor, for which Spring has no public getter. */
    @SuppressWarnings("unchecked")
    static <K, V> void add(AbstractMessageListenerContainer<K, V> container, HapaxProperties.Consumers options) {
        var own = (RecordInterceptor<K, V>) new DirectFieldAccessor(container).getPropertyValue("recordInterceptor");
        var times = new KafkaTimes<K, V>(options);
        container.setRecordInterceptor(own == null ? times : new CompositeRecordInterceptor<>(times, own));
    }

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

    @Override
    public ConsumerRecord<K, V> intercept(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        MessageTimes.enter(of(record), options);
        return record;
    }

    @Override
    public void afterRecord(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        QueuedAt.clear();
    }

    @Override
    public void clearThreadState(Consumer<?, ?> consumer) {
        QueuedAt.clear();
    }
}
