package hapax.queues;

import hapax.spring.ParkedMessages.Place;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Creates, writes and reads topics. */
record KafkaDesk(String address) implements Desk.Broker {
    @Override
    public Object ask(String verb, String name, List<String> texts) throws Exception {
        return switch (verb) {
            case "create" -> create(name, Integer.parseInt(texts.get(0)), texts.get(1));
            case "send", "commit", "abort" -> send(verb, name, texts);
            case "read" -> read(List.of(name));
            case "parked" -> read(List.of(Place.PARKED.of(name), Place.REVIEW.of(name)));
            case "left" -> uncommitted(name);
            default -> throw new IllegalArgumentException(verb);
        };
    }

    private boolean create(String name, int partitions, String cleanup) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", address))) {
            admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1).configs(Map.of("cleanup.policy", cleanup))))
                    .all().get();
        }
        return true;
    }

    /** Copies go to different partitions, and so race. No two records have one key. */
    private int send(String verb, String name, List<String> texts) throws Exception {
        Map<String, Object> config = verb.equals("send") ? Map.of("bootstrap.servers", address)
                : Map.of("bootstrap.servers", address, "transactional.id", name);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (!verb.equals("send")) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            int partitions = producer.partitionsFor(name).size();
            var sent = new ArrayList<Future<?>>();
            for (String text : texts) {
                sent.add(producer.send(new ProducerRecord<>(name, sent.size() % partitions, "k" + System.nanoTime(), text)));
            }
            for (Future<?> confirmation : sent) {
                confirmation.get();
            }
            if (verb.equals("commit")) {
                producer.commitTransaction();
            } else if (verb.equals("abort")) {
                producer.abortTransaction();
            }
        }
        return texts.size();
    }

    private KafkaConsumer<String, String> consumer(List<String> topics) {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "allow.auto.create.topics", false,
                "auto.offset.reset", "earliest", "fetch.max.wait.ms", 10);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.assign(topics.stream().flatMap(it -> consumer.partitionsFor(it).stream())
                .map(it -> new TopicPartition(it.topic(), it.partition())).toList());
        return consumer;
    }

    private List<String> read(List<String> topics) {
        var texts = new ArrayList<String>();
        try (var consumer = consumer(topics)) {
            var ends = consumer.endOffsets(consumer.assignment());
            while (ends.keySet().stream().anyMatch(it -> consumer.position(it) < ends.get(it))) {
                consumer.poll(Duration.ofMillis(100)).forEach(it -> texts.add(Objects.toString(it.value(), "tombstone")));
            }
        }
        return texts;
    }

    private long uncommitted(String name) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", address)); var consumer = consumer(List.of(name))) {
            var committed = admin.listConsumerGroupOffsets("shop").partitionsToOffsetAndMetadata().get();
            return consumer.endOffsets(consumer.assignment()).values().stream().mapToLong(it -> it).sum()
                    - committed.values().stream().mapToLong(it -> it.offset()).sum();
        }
    }
}
