package hapax.spring.consumer;

import hapax.spring.HapaxProperties;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordDeserializationException;
import org.springframework.core.log.LogAccessor;
import org.springframework.kafka.KafkaException;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.kafka.listener.SeekUtils;

/** Moves past a failed record only if it is over or parked. Otherwise it seeks back, so that the consumer polls between tries. */
final class KafkaErrorHandler extends DefaultErrorHandler {
    private static final LogAccessor LOG = new LogAccessor(KafkaErrorHandler.class);

    private record Failing(long offset, Delivery delivery) {}

    private final Map<TopicPartition, Failing> failing = new ConcurrentHashMap<>();
    private final KafkaParking parking;
    private final HapaxProperties.Consumers options;
    private final Containers.Scope scope;

    KafkaErrorHandler(KafkaParking parking, HapaxProperties.Consumers options, Containers.Scope scope) {
        this.scope = scope;
        this.parking = parking;
        this.options = options;
    }

    @Override
    public void handleRemaining(Exception failure, List<ConsumerRecord<?, ?>> records, Consumer<?, ?> consumer,
            MessageListenerContainer container) {
        if (!scope.covers(failure)) {
            super.handleRemaining(failure, records, consumer, container);
            return;
        }
        SeekUtils.seekOrRecover(failure, records, consumer, container, false,
                (record, e) -> settle(new TopicPartition(record.topic(), record.partition()), record.offset(), failure),
                LOG, KafkaException.Level.DEBUG);
    }

    /** A record that the deserializer refuses fails the poll itself. */
    @Override
    public void handleOtherException(Exception failure, Consumer<?, ?> consumer, MessageListenerContainer container,
            boolean isBatch) {
        if (!(failure instanceof RecordDeserializationException bad) || !scope.covers(failure)) {
            super.handleOtherException(failure, consumer, container, isBatch);
        } else if (settle(bad.topicPartition(), bad.offset(), failure)) {
            consumer.seek(bad.topicPartition(), bad.offset() + 1);
            consumer.commitSync(Map.of(bad.topicPartition(), new OffsetAndMetadata(bad.offset() + 1)));
        }
    }

    private boolean settle(TopicPartition partition, long offset, Exception failure) {
        Failing record = failing.compute(partition,
                (same, last) -> last != null && last.offset == offset ? last : new Failing(offset, new Delivery(options)));
        return Settling.settle("the record " + partition + "@" + offset, record.delivery, failure,
                reason -> parking.park(partition, offset, reason), scope);
    }
}
