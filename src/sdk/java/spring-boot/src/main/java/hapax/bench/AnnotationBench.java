package hapax.bench;

import hapax.HapaxClient;
import hapax.spring.Idempotent;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;

/** Prints what the annotation adds to {@code execute}: the medians of new keys, measured in turns. */
@EnableAutoConfiguration
public class AnnotationBench {
    private static final int ROUNDS = 20_000; // The first half is for the optimising compiler.

    public record Payment(String id, long amount) {}

    @Idempotent(operation = "bench", key = "#payment.id")
    public Payment pay(Payment payment) {
        return payment;
    }

    public static void main(String[] args) {
        var app = new SpringApplicationBuilder(AnnotationBench.class).web(WebApplicationType.NONE).bannerMode(Banner.Mode.OFF);
        try (var context = app.properties("spring.datasource.url=jdbc:sqlite::memory:", "logging.level.root=warn").run()) {
            HapaxClient client = context.getBean(HapaxClient.class);
            List<Consumer<Payment>> ways = List.of(it -> client.once("bench", it.id(), it, Payment.class).execute(execution -> it),
                    context.getBean(AnnotationBench.class)::pay);

            var nanos = new long[2][ROUNDS];
            for (int call = 0; call < 2 * ROUNDS; call++) {
                var payment = new Payment(UUID.randomUUID().toString(), call);
                long began = System.nanoTime();
                ways.get(call % 2).accept(payment);
                nanos[call % 2][call / 2] = System.nanoTime() - began;
            }
            System.out.printf(Locale.ROOT, "starter: execute %.3f ms, @Idempotent %.3f ms%n", warmMs(nanos[0]), warmMs(nanos[1]));
        }
    }

    private static double warmMs(long[] nanos) {
        return LongStream.of(nanos).skip(ROUNDS / 2).sorted().toArray()[ROUNDS / 4] / 1e6;
    }
}
