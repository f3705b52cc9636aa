package shop;

import com.fasterxml.jackson.databind.ObjectMapper;
import hapax.spring.Idempotent;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Like service.py, with the methods of a Spring bean. */
@SpringBootApplication
public class Starter {
    public record Order(String id, BigDecimal amount) {}

    public record Receipt(long number, BigDecimal amount, boolean isRefund) {}

    static final AtomicInteger RUNS = new AtomicInteger();

    static Receipt pay(Order order) {
        RUNS.incrementAndGet();
        return new Receipt(0, order.amount(), false);
    }

    @Idempotent(operation = "spring", key = "#order.id")
    public Receipt charge(Order order) {
        return pay(order);
    }

    @Idempotent(operation = "spring", key = "#order.id + ':' + #part")
    public List<Receipt> chargePart(Order order, int part, String note) {
        return List.of(pay(order));
    }

    @Idempotent(operation = "spring", key = "#order.id + ':chosen'", compare = {"#order", "#part"}, tenant = "'services/' + #part")
    public Receipt chargeChosen(Order order, int part, long sent) {
        return pay(order);
    }

    static Map<String, String> twice(Supplier<Object> call) {
        int before = RUNS.get();
        call.get();
        String value = call.get().toString();
        return Map.of("reply", RUNS.get() == before ? "replayed" : "fresh", "value", value);
    }

    public static void main(String[] prefixes) throws IOException {
        String[] options = {"--hapax.nodes=" + System.getenv("HAPAX_NODES"), "--hapax.tenant=services", "--logging.level.root=off",
            "--spring.main.banner-mode=off", "--spring.main.web-application-type=none",
            "--spring.autoconfigure.exclude=org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration"};
        Starter shop = SpringApplication.run(Starter.class, options).getBean(Starter.class);

        var answers = new HashMap<String, Object>();
        for (String prefix : prefixes) {
            var order = new Order(prefix, new BigDecimal("12.30"));
            answers.put(prefix, Map.of(
                    "result-record", twice(() -> shop.charge(order)),
                    "result-list", twice(() -> shop.chargePart(order, 2, null)),
                    "result-chosen", twice(() -> shop.chargeChosen(order, 2, System.nanoTime()))));
        }
        System.out.println(new ObjectMapper().writeValueAsString(Map.of("answers", answers, "ports", Map.of())));
        System.in.readAllBytes();
        System.exit(0);
    }
}
