package hapax.spring.consumer;

import static hapax.spring.consumer.KafkaTopics.await;
import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.internal.Check;
import hapax.internal.Log;
import hapax.spring.ParkedMessages;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Copies records to the topic of a place and back. It reads their bytes itself, since deserializers drop some. */
final class KafkaParking implements ParkedMessages {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final String PARTITION_HEADER = "hapax-partition";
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
        try (var consumer = consumer(); var producer = producer(); var admin = Admin.create(connection)) {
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

    /** It deletes what it has sent. An offset of a group would expire, and all would be sent again when its keys are forgotten. */
    @Override
    public long resend(String topic, Place from) throws IOException, InterruptedException {
        long count = 0;
        try (var consumer = consumer(); var producer = producer(); var admin = Admin.create(connection)) {
            Check.that(!consumer.partitionsFor(topic).isEmpty(), "there is no topic " + topic);
            var ends = consumer.endOffsets(consumer.partitionsFor(from.of(topic)).stream()
                    .map(it -> new TopicPartition(it.topic(), it.partition())).toList());

            for (TopicPartition partition : ends.keySet()) {
                consumer.assign(List.of(partition));
                consumer.seekToBeginning(List.of(partition));
                long end = ends.get(partition);
                while (consumer.position(partition) < end) {
                    if (new KafkaTopics(admin).isCompacted(topic)) {
                        throw new IOException(topic + " is compacted, so an old record would replace the newest of its key: let its "
                                + "producer write the present values of the keys in " + from.of(topic) + ", and then delete those");
                    }
                    count += sendBack(read(consumer, partition, end), producer, topic, admin);
                    var sent = RecordsToDelete.beforeOffset(Math.min(consumer.position(partition), end));
                    await(admin.deleteRecords(Map.of(partition, sent)).all());
                }
            }
        }
        return count;
    }

    private static List<ConsumerRecord<byte[], byte[]>> read(KafkaConsumer<byte[], byte[]> consumer, TopicPartition partition,
            long end) throws IOException {
        long before = consumer.position(partition);
        var records = consumer.poll(CALL_TIMEOUT).records(partition).stream().filter(it -> it.offset() < end).toList();
        if (consumer.position(partition) == before) {
            throw new IOException("the broker sends nothing of " + partition);
        }
        return records;
    }

    /** A record that no group would take goes to the end of its parked topic instead. */
    private int sendBack(List<ConsumerRecord<byte[], byte[]>> records, Producer<byte[], byte[]> producer, String topic, Admin admin)
            throws IOException, InterruptedException {
        var listens = new HashMap<KafkaGroup, Boolean>();
        int count = 0;
        for (var record : records) {
            keepTime(record);
            KafkaGroup group = KafkaGroup.of(record.headers()).orElse(null);
            if (!listens.containsKey(group)) {
                listens.put(group, group == null || groups.contains(group) || hasMembers(admin, group));
            }
            if (!listens.get(group)) {
                Log.warningOnce("the records of the group " + group.name() + " stay in " + record.topic() + " while it has no consumer");
                await(producer.send(copy(record, record.topic(), record.partition())));
                continue;
            }

            Header origin = record.headers().lastHeader(PARTITION_HEADER);
            record.headers().remove(PARTITION_HEADER).remove(Delivery.REASON_HEADER);
            await(producer.send(copy(record, topic, origin == null ? null : Integer.valueOf(new String(origin.value(), UTF_8)))));
            count++;
        }
        return count;
    }

    private static boolean hasMembers(Admin admin, KafkaGroup group) throws IOException, InterruptedException {
        var described = admin.describeConsumerGroups(List.of(group.name())).describedGroups().get(group.name());
        return KafkaTopics.awaitUnless(GroupIdNotFoundException.class, described).filter(it -> !it.members().isEmpty()).isPresent();
    }

    private static void keepTime(ConsumerRecord<?, ?> record) {
        KafkaTimes.of(record).ifPresent(time ->
                record.headers().remove(MessageTimes.HEADER).add(MessageTimes.HEADER, Long.toString(time).getBytes(UTF_8)));
    }

    /** It gets a new time: with its own, the topic's retention could remove it before it is read. A header has that. */
    private static ProducerRecord<byte[], byte[]> copy(ConsumerRecord<byte[], byte[]> record, String topic, Integer partition) {
        return new ProducerRecord<>(topic, partition, record.key(), record.value(), record.headers());
    }

    private KafkaConsumer<byte[], byte[]> consumer() {
        var config = new HashMap<>(connection);
        config.putAll(Map.of("allow.auto.create.topics", false, "auto.offset.reset", "none", "fetch.max.wait.ms", 20));
        return new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private KafkaProducer<byte[], byte[]> producer() {
        var config = new HashMap<>(connection);
        config.putAll(Map.of("acks", "all", "linger.ms", 0, "compression.type", "gzip", "max.request.size", RECORD_BYTES_MAX,
                "max.block.ms", CALL_TIMEOUT.toMillis(), "delivery.timeout.ms", (int) CALL_TIMEOUT.toMillis()));
        return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    }
}
