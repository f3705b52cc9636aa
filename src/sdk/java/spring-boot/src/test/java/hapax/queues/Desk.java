package hapax.queues;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpServer;
import hapax.internal.Json;
import hapax.spring.ParkedMessages;
import hapax.spring.ParkedMessages.Place;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.TopicPartition;
import org.springframework.amqp.core.AmqpAdmin;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ApplicationContext;
import org.springframework.kafka.core.KafkaTemplate;

/** Serves the drill: {@code /BROKER/send} with a list, {@code resend}, {@code review}, and {@code /kafka/left}. */
@EnableAutoConfiguration
public class Desk {
    private static final String NAME = "payments";
    private static final int PARTITIONS = 6;

    public static void main(String[] args) throws Exception {
        var context = Payments.app(Desk.class).run();
        var admin = Admin.create(Map.of("bootstrap.servers", System.getenv("KAFKA")));
        admin.createTopics(List.of(new NewTopic(NAME, PARTITIONS, (short) 1), new NewTopic(NAME + ".parked", 1, (short) 1),
                new NewTopic(NAME + ".parked-for-review", 1, (short) 1))).all().get();
        context.getBean(AmqpAdmin.class).declareQueue(QueueBuilder.durable(NAME).build()); // A quorum queue's count lags.

        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))), 0);
        server.createContext("/", exchange -> {
            String[] path = exchange.getRequestURI().getPath().split("/");
            try (exchange) {
                long count = switch (path[2]) {
                    case "send" -> send(context, path[1], new String(exchange.getRequestBody().readAllBytes(), UTF_8));
                    case "resend" -> context.getBean(path[1] + "ParkedMessages", ParkedMessages.class).resend(NAME);
                    case "review" -> context.getBean(path[1] + "ParkedMessages", ParkedMessages.class).resend(NAME, Place.REVIEW);
                    default -> uncommitted(admin);
                };
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(Long.toString(count).getBytes(UTF_8));
            } catch (Exception e) {
                e.printStackTrace();
            }
        });
        server.start();
    }

    /** Copies go to different partitions, and so race. */
    @SuppressWarnings("unchecked")
    private static long send(ApplicationContext context, String broker, String json) {
        List<String> messages = (List<String>) Json.parse(json);
        if (broker.equals("kafka")) {
            KafkaTemplate<String, String> kafka = context.getBean(KafkaTemplate.class);
            IntStream.range(0, messages.size()).mapToObj(i -> kafka.send(NAME, i % PARTITIONS, null, messages.get(i))).toList()
                    .forEach(CompletableFuture::join);
        } else {
            messages.forEach(message -> context.getBean(RabbitTemplate.class).convertAndSend(NAME, message));
        }
        return messages.size();
    }

    private static long uncommitted(Admin admin) throws Exception {
        var ends = admin.listOffsets(IntStream.range(0, PARTITIONS).boxed()
                .collect(Collectors.toMap(it -> new TopicPartition(NAME, it), it -> OffsetSpec.latest()))).all().get();
        var committed = admin.listConsumerGroupOffsets("shop").partitionsToOffsetAndMetadata().get();
        return ends.values().stream().mapToLong(it -> it.offset()).sum()
                - committed.values().stream().mapToLong(it -> it.offset()).sum();
    }
}
