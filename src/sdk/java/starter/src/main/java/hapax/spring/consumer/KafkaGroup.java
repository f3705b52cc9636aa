package hapax.spring.consumer;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Optional;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.Headers;

/**
 * A consumer group of a topic. Kafka gives a record that is sent again to every group, so it names the one that has parked it.
 * It names the topic too, since applications copy headers to other topics.
 */
record KafkaGroup(String topic, String name) {
    private static final String HEADER = "hapax-parked-by";

    static Optional<KafkaGroup> of(Headers headers) {
        return Optional.ofNullable(headers.lastHeader(HEADER)).map(Header::value).map(it -> new String(it, UTF_8).split(" ", 2))
                .filter(parts -> parts.length == 2).map(parts -> new KafkaGroup(parts[0], parts[1]));
    }

    /** Whether the record was sent again for another group. The group {@code name} has had its original. */
    static boolean isForAnother(ConsumerRecord<?, ?> record, String name) {
        return of(record.headers()).filter(it -> it.topic.equals(record.topic()) && !it.name.equals(name)).isPresent();
    }

    void writeTo(Headers headers) {
        headers.remove(HEADER).add(HEADER, (topic + " " + name).getBytes(UTF_8));
    }
}
