package hapax.spring.consumer;

import static org.apache.kafka.common.config.TopicConfig.CLEANUP_POLICY_CONFIG;
import static org.apache.kafka.common.config.TopicConfig.MAX_MESSAGE_BYTES_CONFIG;
import static org.apache.kafka.common.config.TopicConfig.MIN_IN_SYNC_REPLICAS_CONFIG;

import hapax.internal.Log;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;

/** Makes a parked topic as safe as its source: it holds the only copy of its records. */
record KafkaTopics(Admin admin) {
    /** Room for the headers of a parked record. */
    private static final int HEADER_BYTES_MAX = 64 << 10;

    /** A topic that the broker creates by itself has one replica, takes 1 MiB, and drops its records after a week. */
    void prepare(String parked, String source) throws IOException, InterruptedException {
        List<Node> replicas = partitionsOf(source).orElseThrow(() -> new IOException("there is no topic " + source))
                .get(0).replicas();
        var partitions = partitionsOf(parked);
        if (partitions.isEmpty()) {
            Config wanted = configOf(source);
            var topic = new NewTopic(parked, 1, (short) replicas.size()).configs(Map.of(
                    "retention.ms", "-1", "retention.bytes", "-1", CLEANUP_POLICY_CONFIG, "delete",
                    MIN_IN_SYNC_REPLICAS_CONFIG, wanted.get(MIN_IN_SYNC_REPLICAS_CONFIG).value(),
                    MAX_MESSAGE_BYTES_CONFIG, Long.toString(recordBytesFor(wanted))));
            awaitUnless(TopicExistsException.class, admin.createTopics(List.of(topic)).all());
            return;
        }

        for (TopicPartitionInfo partition : partitions.get()) {
            if (partition.replicas().size() == 1 && replicas.size() > 1) {
                var brokers = Stream.concat(partition.replicas().stream(), replicas.stream()).map(Node::id).distinct();
                await(admin.alterPartitionReassignments(Map.of(new TopicPartition(parked, partition.partition()),
                        Optional.of(new NewPartitionReassignment(brokers.limit(replicas.size()).toList())))).all());
            }
        }
        try {
            raiseLimits(parked, configOf(source), Math.max(partitions.get().get(0).replicas().size(), 2));
        } catch (IOException e) {
            if (!(e.getCause() instanceof AuthorizationException)) {
                throw e;
            }
            Log.warningOnce("the settings of " + parked + " are its owner's: this application may not read or change them");
        }
    }

    private void raiseLimits(String parked, Config wanted, int replicas) throws IOException, InterruptedException {
        Config present = configOf(parked);
        var changes = new ArrayList<AlterConfigOp>();
        long inSync = Math.min(number(wanted, MIN_IN_SYNC_REPLICAS_CONFIG), replicas);
        Map.of(MAX_MESSAGE_BYTES_CONFIG, recordBytesFor(wanted), MIN_IN_SYNC_REPLICAS_CONFIG, inSync).forEach((name, least) -> {
            if (number(present, name) < least) {
                changes.add(new AlterConfigOp(new ConfigEntry(name, least.toString()), AlterConfigOp.OpType.SET));
            }
        });
        if (!changes.isEmpty()) {
            await(admin.incrementalAlterConfigs(Map.of(resource(parked), changes)).all());
        }
    }

    boolean isCompacted(String topic) throws IOException, InterruptedException {
        return configOf(topic).get(CLEANUP_POLICY_CONFIG).value().contains("compact");
    }

    private Optional<List<TopicPartitionInfo>> partitionsOf(String topic) throws IOException, InterruptedException {
        var described = admin.describeTopics(List.of(topic)).topicNameValues().get(topic);
        return awaitUnless(UnknownTopicOrPartitionException.class, described).map(it -> it.partitions());
    }

    private Config configOf(String topic) throws IOException, InterruptedException {
        return await(admin.describeConfigs(List.of(resource(topic))).values().get(resource(topic)));
    }

    private static ConfigResource resource(String topic) {
        return new ConfigResource(ConfigResource.Type.TOPIC, topic);
    }

    private static long recordBytesFor(Config source) {
        return Math.min(number(source, MAX_MESSAGE_BYTES_CONFIG) + HEADER_BYTES_MAX, Integer.MAX_VALUE);
    }

    private static long number(Config config, String name) {
        return Long.parseLong(config.get(name).value());
    }

    static <T> T await(Future<T> answer) throws IOException, InterruptedException {
        try {
            return answer.get();
        } catch (ExecutionException e) {
            throw new IOException("Kafka has not confirmed: " + e.getCause().getMessage(), e.getCause());
        }
    }

    /** Empty after this refusal. */
    static <T> Optional<T> awaitUnless(Class<? extends Exception> refusal, Future<T> answer)
            throws IOException, InterruptedException {
        try {
            return Optional.ofNullable(await(answer));
        } catch (IOException e) {
            if (refusal.isInstance(e.getCause())) {
                return Optional.empty();
            }
            throw e;
        }
    }
}
