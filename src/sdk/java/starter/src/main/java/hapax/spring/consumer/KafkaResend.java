package hapax.spring.consumer;

import static hapax.spring.consumer.KafkaTopics.await;
import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.internal.Log;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.header.Header;

/** One round of sending parked records back to their topic. What cannot go back moves to the end of its parked topic. */
final class KafkaResend implements ConsumerRebalanceListener {
    private static final Duration POLL_TIMEOUT = Duration.ofMillis(100);
    /** Longer than a group waits for a member that has crashed. */
    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(60);

    private final String topic;
    private final Producer<byte[], byte[]> producer;
    private final Admin admin;
    /** Whether each group would get its records. */
    private final Map<KafkaGroup, Boolean> listens = new HashMap<>();
    private boolean isAssigned;
    private long count;

    KafkaResend(String topic, Producer<byte[], byte[]> producer, Admin admin, Set<KafkaGroup> ownGroups) {
        this.topic = topic;
        this.producer = producer;
        this.admin = admin;
        ownGroups.forEach(group -> listens.put(group, true));
    }

    /** Sends the records before {@code ends} in the partitions that the consumer is given, and returns their number. */
    long run(Consumer<byte[], byte[]> consumer, Map<TopicPartition, Long> ends) throws IOException, InterruptedException {
        long idleSince = System.nanoTime();
        while (!isAssigned || consumer.assignment().stream().anyMatch(it -> consumer.position(it) < ends.getOrDefault(it, 0L))) {
            var records = consumer.poll(POLL_TIMEOUT);
            for (TopicPartition partition : records.partitions()) {
                long end = ends.getOrDefault(partition, 0L);
                sendAll(partition, records.records(partition).stream().filter(it -> it.offset() < end).toList());
                idleSince = System.nanoTime();
            }
            if (System.nanoTime() - idleSince > IDLE_TIMEOUT.toNanos()) {
                throw new IOException("the broker sends nothing of " + ends.keySet());
            }
        }
        return count;
    }

    private void sendAll(TopicPartition partition, List<ConsumerRecord<byte[], byte[]>> records)
            throws IOException, InterruptedException {
        long sentUntil = 0;
        try {
            for (var record : records) {
                KafkaParking.keepTime(record);
                if (isListening(record) && sendBack(record)) {
                    count++;
                } else {
                    await(producer.send(KafkaParking.copy(record, record.topic(), record.partition())));
                }
                sentUntil = record.offset() + 1;
            }
        } finally {
            if (sentUntil > 0) { // Otherwise each round would send them again.
                await(admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(sentUntil))).all());
            }
        }
    }

    private boolean sendBack(ConsumerRecord<byte[], byte[]> record) throws IOException, InterruptedException {
        Header origin = record.headers().lastHeader(KafkaParking.PARTITION_HEADER);
        var copy = KafkaParking.copy(record, topic, origin == null ? null : Integer.valueOf(new String(origin.value(), UTF_8)));
        copy.headers().remove(KafkaParking.PARTITION_HEADER).remove(Delivery.REASON_HEADER);

        boolean isSent = KafkaTopics.awaitUnless(RecordTooLargeException.class, producer.send(copy)).isPresent();
        if (!isSent) {
            Log.errorOnce("a record stays in " + record.topic() + ": with its headers it exceeds max.message.bytes of " + topic);
        }
        return isSent;
    }

    private boolean isListening(ConsumerRecord<byte[], byte[]> record) throws IOException, InterruptedException {
        KafkaGroup group = KafkaGroup.of(record.headers()).orElse(null);
        if (group != null && !listens.containsKey(group)) {
            listens.put(group, hasMembers(group));
            if (!listens.get(group)) {
                Log.warningOnce("records stay in " + record.topic() + " while their group " + group.name() + " shows no consumer");
            }
        }
        return group == null || listens.get(group);
    }

    private boolean hasMembers(KafkaGroup group) throws IOException, InterruptedException {
        try {
            return !await(admin.describeConsumerGroups(List.of(group.name())).all()).get(group.name()).members().isEmpty();
        } catch (IOException e) {
            if (e.getCause() instanceof GroupIdNotFoundException || e.getCause() instanceof GroupAuthorizationException) {
                return false;
            }
            throw e;
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        isAssigned = true;
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        isAssigned = false;
    }
}
