package hapax.spring.consumer;

import hapax.spring.HapaxProperties;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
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
    private final String group;
    private final HapaxProperties.Consumers options;
    private final Containers.Scope scope;
    private final BooleanSupplier usesHapax;
    /** Tries as often as Spring does, and then parks what Spring would drop. */
    private final DefaultErrorHandler keeping;

    KafkaErrorHandler(KafkaParking parking, String group, HapaxProperties.Consumers options, Containers.Scope scope,
            BooleanSupplier usesHapax, BooleanSupplier isRunning) {
        this.scope = scope;
        this.parking = parking;
        this.group = group;
        this.options = options;
        this.usesHapax = usesHapax;
        keeping = new DefaultErrorHandler((record, failure) -> keep(record, failure, isRunning));
    }

    @Override
    public void handleRemaining(Exception failure, List<ConsumerRecord<?, ?>> records, Consumer<?, ?> consumer,
            MessageListenerContainer container) {
        if (scope.covers(failure)) {
            SeekUtils.seekOrRecover(failure, records, consumer, container, false,
                    (record, e) -> settle(new TopicPartition(record.topic(), record.partition()), record.offset(), failure),
                    LOG, KafkaException.Level.DEBUG);
        } else if (usesHapax.getAsBoolean()) {
            keeping.handleRemaining(failure, records, consumer, container);
        } else {
            super.handleRemaining(failure, records, consumer, container);
        }
    }

    @Override
    public void clearThreadState() {
        super.clearThreadState();
        keeping.clearThreadState();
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
                (place, reason) -> parking.park(group, partition, offset, place, reason), scope);
    }

    private void keep(ConsumerRecord<?, ?> record, Exception failure, BooleanSupplier isRunning) {
        var partition = new TopicPartition(record.topic(), record.partition());
        if (!Settling.keep("the record " + partition + "@" + record.offset(), failure,
                (place, reason) -> parking.park(group, partition, record.offset(), place, reason), isRunning)) {
            throw new KafkaException("the consumer is stopping");
        }
    }
}
