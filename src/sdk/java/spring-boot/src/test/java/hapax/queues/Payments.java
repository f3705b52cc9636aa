package hapax.queues;

import hapax.Codec;
import hapax.NothingHappenedException;
import hapax.RejectException;
import hapax.spring.Idempotent;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.Optional;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.kafka.annotation.KafkaListener;

/** The consumer of {@code check-frameworks queues} and {@code consumers}. {@code BROKER} is {@code kafka} or {@code rabbit}. */
@EnableAutoConfiguration
public class Payments {
    private static final HttpClient BANK = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    public record Payment(String order, long amount) {
        /** Spring's converters call it. */
        public static Payment valueOf(String json) throws IOException {
            return (Payment) Codec.standard().decode(json, Payment.class);
        }
    }

    public static void main(String[] args) {
        app(Payments.class).run();
    }

    static SpringApplicationBuilder app(Class<?> source) {
        return new SpringApplicationBuilder(source).web(WebApplicationType.NONE).bannerMode(Banner.Mode.OFF).properties(
                "spring.datasource.url=jdbc:sqlite::memory:", "logging.level.root=warn", "hapax.consumers.retry-for=3s",
                "spring.kafka.bootstrap-servers=${KAFKA}", "spring.kafka.consumer.group-id=${GROUP:shop}",
                "spring.kafka.consumer.auto-offset-reset=earliest", "spring.kafka.consumer.max-poll-records=50",
                "spring.kafka.consumer.properties.session.timeout.ms=10000",
                "spring.kafka.consumer.properties.max.poll.interval.ms=45000",
                "spring.rabbitmq.addresses=${RABBITMQ}", "spring.rabbitmq.requested-heartbeat=5s",
                "spring.rabbitmq.listener.simple.prefetch=20");
    }

    @KafkaListener(topics = "${QUEUE:payments}", autoStartup = "#{'${BROKER}' == 'kafka'}")
    @RabbitListener(queues = "${QUEUE:payments}", autoStartup = "#{'${BROKER}' == 'rabbit'}")
    @Idempotent(operation = "payments.charge", key = "#payment.order", recover = "find", recoverAfter = "${RECOVER_AFTER_MS}ms")
    public void charge(Payment payment) throws IOException, InterruptedException {
        int status = call(request("").POST(BodyPublishers.ofString(Codec.standard().encode(payment))));
        if (status == 402) {
            throw new RejectException("declined");
        } else if (status == 429) {
            throw new NothingHappenedException("the bank is busy");
        } else if (status != 201) {
            throw new IOException("the bank answered " + status);
        }
    }

    Optional<Payment> find(Payment payment) throws IOException, InterruptedException {
        int status = call(request("/" + payment.order()));
        if (status == 404) {
            throw new NothingHappenedException("the bank has no such charge");
        }
        return Optional.of(payment).filter(it -> status == 200);
    }

    private static HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create(System.getenv("BANK") + "/charges" + path));
    }

    private static int call(HttpRequest.Builder request) throws IOException, InterruptedException {
        return BANK.send(request.build(), BodyHandlers.discarding()).statusCode();
    }
}
