package hapax.spring.consumer;

import static hapax.spring.consumer.KafkaTopics.await;
import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.internal.Check;
import hapax.spring.ParkedMessages;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Copies records to the topic of a place and back. It reads their bytes itself, since deserializers drop some. */
final class KafkaParking implements ParkedMessages {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    static final String PARTITION_HEADER = "hapax-partition";
    private static final String RESEND_GROUP = "hapax-resend.";
    private static final int RESEND_BATCH_MAX = 20;
    private static final int RECORD_BYTES_MAX = 32 << 20;

    private final Map<String, Object> connection;
    /** Those of this application. */
    private final Set<KafkaGroup> groups;

    /** Of a consumer's properties, it keeps those that say how to connect. */
    KafkaParking(Map<String, Object> consumer, Set<KafkaGroup> groups) {
        this.groups = groups;
        connection = new HashMap<>(consumer);
        connection.keySet().removeIf(name -> ConsumerConfig.configNames().contains(name)
                && !AdminClientConfig.configNames().contains(name));
        connection.keySet().removeAll(Set.of("client.id", "transactional.id"));
        connection.put("request.timeout.ms", (int) CALL_TIMEOUT.toMillis());
        connection.put("default.api.timeout.ms", (int) CALL_TIMEOUT.toMillis());
    }

    void park(String group, TopicPartition partition, long offset, Place place, String reason)
            throws IOException, InterruptedException {
        try (var consumer = consumer(Map.of()); var producer = producer(); var admin = Admin.create(connection)) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, offset);
            var record = consumer.poll(CALL_TIMEOUT).records(partition).stream().findFirst()
                    .orElseThrow(() -> new IOException("the broker has not sent the record again"));
            // Compaction has replaced it, or no interceptor has seen it because it cannot be read.
            if (record.offset() != offset || KafkaGroup.isForAnother(record, group)) {
                return;
            }

            String parked = place.of(partition.topic());
            new KafkaTopics(admin).prepare(parked, partition.topic());
            keepTime(record);
            new KafkaGroup(partition.topic(), group).writeTo(record.headers());
            record.headers().add(Delivery.REASON_HEADER, reason.getBytes(UTF_8))
                    .add(PARTITION_HEADER, Integer.toString(partition.partition()).getBytes(UTF_8));
            await(producer.send(copy(record, parked, null)));
        }
    }

    /**
     * It deletes what it has sent. An offset of a group would expire, and all would be sent again when its keys are forgotten.
     * Its group only keeps two instances from sending the same records.
     */
    @Override
    public long resend(String topic, Place from) throws IOException, InterruptedException {
        String parked = from.of(topic);
        Map<String, Object> inGroup = Map.of("group.id", RESEND_GROUP + parked, "enable.auto.commit", false,
                "auto.offset.reset", "earliest", "max.poll.records", RESEND_BATCH_MAX);
        try (var consumer = consumer(inGroup); var producer = producer(); var admin = Admin.create(connection)) {
            Check.that(!consumer.partitionsFor(topic).isEmpty(), "there is no topic " + topic);
            var ends = consumer.endOffsets(consumer.partitionsFor(parked).stream()
                    .map(it -> new TopicPartition(it.topic(), it.partition())).toList());
            if (ends.equals(consumer.beginningOffsets(ends.keySet()))) {
                return 0;
            } else if (new KafkaTopics(admin).isCompacted(topic)) {
                throw new IOException(topic + " is compacted, so an old record would replace the newest of its key: let its "
                        + "producer write the present values of the keys in " + parked + ", and then delete those");
            }

            var resend = new KafkaResend(topic, producer, admin, groups);
            consumer.subscribe(List.of(parked), resend);
            return resend.run(consumer, ends);
        }
    }

    static void keepTime(ConsumerRecord<?, ?> record) {
        KafkaTimes.of(record).ifPresent(time ->
                record.headers().remove(MessageTimes.HEADER).add(MessageTimes.HEADER, Long.toString(time).getBytes(UTF_8)));
    }

    /** It gets a new time: with its own, the topic's retention could remove it before it is read. A header has that. */
    static ProducerRecord<byte[], byte[]> copy(ConsumerRecord<byte[], byte[]> record, String topic, Integer partition) {
        return new ProducerRecord<>(topic, partition, record.key(), record.value(), record.headers());
    }

    private KafkaConsumer<byte[], byte[]> consumer(Map<String, Object> settings) {
        var config = new HashMap<>(connection);
        config.putAll(Map.of("allow.auto.create.topics", false, "auto.offset.reset", "none", "fetch.max.wait.ms", 20));
        config.putAll(settings);
        return new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private KafkaProducer<byte[], byte[]> producer() {
        var config = new HashMap<>(connection);
        config.putAll(Map.of("acks", "all", "linger.ms", 0, "compression.type", "gzip", "max.request.size", RECORD_BYTES_MAX,
                "max.block.ms", CALL_TIMEOUT.toMillis(), "delivery.timeout.ms", (int) CALL_TIMEOUT.toMillis()));
        return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    }
}
