import com.fasterxml.jackson.databind.ObjectMapper;
import hapax.HapaxClient;
import hapax.jackson.JacksonCodec;
import hapax.servlet.FilterBuilder;
import hapax.servlet.IdempotencyFilter;
import hapax.servlet.OnFailure;
import hapax.servlet.Outcome;
import hapax.servlet.Webhook;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.util.Arrays;
import java.util.Currency;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.apache.catalina.LifecycleException;
import org.apache.catalina.startup.Tomcat;

/** Like service.py, in Java. */
public final class Service {
    interface Payment {}

    enum Side { BUY }

    record Order(String id, BigDecimal amount) {}

    record Card(String number) implements Payment {}

    record Receipt(long number, List<Order> orders, Instant at, Optional<Side> side, UUID id, Currency currency) {}

    record Zeros(long number, boolean isRefund, Long tip, Optional<Integer> fee) {}

    static final Order ORDER = new Order("é😀", new BigDecimal("9.90"));
    static final Receipt RECEIPT = new Receipt(Long.MAX_VALUE, List.of(ORDER), Instant.ofEpochSecond(1, 500), Optional.of(Side.BUY),
            new UUID(0, 1), Currency.getInstance("EUR"));
    static final Map<String, Object> REQUESTS = Map.of(
            "request-record", RECEIPT,
            "request-subtype", new Card("4242"),
            "request-numbers", List.of(BigInteger.TEN.pow(30), 1e21, 0.1f, new BigDecimal("1.000000000000000001")),
            "request-times", List.of(LocalDate.of(2026, 1, 2), OffsetDateTime.parse("2026-01-02T03:04+01:00"), Duration.ofDays(1)),
            "request-containers", Map.of("set", Set.of("b", "a"), "map", Map.of(1, 2, 3, 4), "$set", new int[] {1}),
            "request-bytes", new byte[] {-1, 0});

    private Service() {}

    static String random() {
        return UUID.randomUUID().toString();
    }

    static void expect(Object wanted, hapax.Once<String> once, RuntimeException ending) {
        Object found;
        try {
            found = once.execute(execution -> {
                if (ending != null) {
                    throw ending;
                }
                return "paid";
            }).value();
        } catch (RuntimeException error) {
            found = error;
        }
        if (!(wanted instanceof Class<?> type ? type.isInstance(found) : wanted.equals(found))) {
            throw new AssertionError(found + ", not " + wanted);
        }
    }

    static hapax.Once<String> pay(HapaxClient client, String key) {
        return client.once("pay", key, 1, String.class);
    }

    static void checkEndings(HapaxClient client) {
        var crash = new ArithmeticException();
        expect("paid", pay(client, "a").lease(Duration.ofMinutes(1)).label("first").mark(false), null);
        expect("paid", pay(client, "a").waitUpTo(Duration.ZERO), crash);
        expect(hapax.MismatchException.class, client.once("pay", "a", 2, String.class), null);
        expect(hapax.RejectedException.class, pay(client, "b"), new hapax.RejectException("declined"));
        expect(hapax.TryAgainException.class, pay(client, "c"), new hapax.NothingHappenedException("busy"));
        expect(crash, pay(client, "c"), crash);
        expect(hapax.InDoubtException.class, pay(client, "c"), null);
        expect("found", pay(client, "c").recover(Duration.ZERO, doubt -> Optional.of("found")), null);
        expect(hapax.SpentException.class, pay(client, "old").firstSent(Instant.parse("2002-01-01T00:00:00Z")), null);

        expect("paid", pay(client, "e").revision(7), null);
        expect(hapax.SupersededException.class, pay(client, "e").revision(6), null);
        expect(hapax.RevisionConflictException.class, pay(client, "e").revision(9).expect(8), null);
        expect("paid", pay(client, "e").revision(8).expect(7), null);
    }

    static <T> Map<String, String> execute(HapaxClient client, String key, Object request, Class<T> type, T result) {
        boolean replayed = client.once("java", key, request, type).execute(execution -> result).replayed();
        T value = client.once("java", key, request, type).execute(execution -> result).value();
        return Map.of("reply", replayed ? "replayed" : "fresh", "value", Arrays.deepToString(new Object[] {value}));
    }

    static Map<String, Object> answersOf(HapaxClient client, HapaxClient jackson, String prefix) {
        var found = new HashMap<String, Object>();
        REQUESTS.forEach((name, request) -> found.put(name, execute(client, prefix + "-" + name, request, String.class, random())));
        found.put("result-record", execute(client, prefix + "-result-record", 1, Receipt.class, RECEIPT));
        var zeros = new Zeros(0, false, null, Optional.empty());
        found.put("result-zeros", execute(client, prefix + "-result-zeros", zeros, Zeros.class, zeros));
        found.put("result-bytes", execute(client, prefix + "-result-bytes", 1, byte[].class, new byte[] {-1, 0}));
        found.put("result-jackson", execute(jackson, prefix + "-result-jackson", ORDER, Order.class, ORDER));
        return found;
    }

    static int serve(FilterBuilder options) throws LifecycleException {
        var filter = options.strict(true).build();
        var tomcat = new Tomcat();
        tomcat.setPort(0);
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        tomcat.addContext("", null).addServletContainerInitializer((classes, context) -> {
            context.addFilter("idempotency", filter).addMappingForUrlPatterns(null, true, "/*");
            context.addServlet("charges", new HttpServlet() {
                @Override
                protected void service(HttpServletRequest request, HttpServletResponse response) throws IOException {
                    int status = request.getHeader("X-Status") == null ? 201 : request.getIntHeader("X-Status");
                    if (status != 403) {
                        String line = request.getHeader("Idempotency-Key") + "\n";
                        Files.writeString(Path.of(System.getenv("LEDGER")), line, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
                    }
                    response.setStatus(status);
                    response.setHeader("Location", "/charges/7");
                    response.setContentType("application/json;charset=UTF-8");
                    response.getWriter().write("{\"receipt\": \"" + random() + "\"}");
                }
            }).addMapping("/*");
        }, null);
        tomcat.start();
        return tomcat.getConnector().getLocalPort();
    }

    public static void main(String[] prefixes) throws IOException, LifecycleException {
        var mapper = new ObjectMapper();
        var answers = new HashMap<String, Object>();
        try (var client = HapaxClient.builder().timeout(Duration.ofMinutes(1)).build();
                var jackson = HapaxClient.builder().codec(new JacksonCodec(mapper)).build()) {
            checkEndings(client.withTenant(random()));
            for (String prefix : prefixes) {
                answers.put(prefix, answersOf(client, jackson, prefix));
            }
        }

        var shop = IdempotencyFilter.builder().caller(request -> request.getHeader("X-Merchant")).ignore("/sent")
                .outcomes(Map.of(403, Outcome.RELEASE));
        var hook = IdempotencyFilter.builder().oneCaller().operation("hooks.java").webhook(Webhook.STRIPE, OnFailure.IN_DOUBT)
                .verify((request, body) -> true);
        var ports = Map.of("servlet", serve(shop), "hook", serve(hook));
        System.out.write(mapper.writeValueAsBytes(Map.of("answers", answers, "ports", ports)));
        System.out.println();
        System.in.readAllBytes();
        System.exit(0);
    }
}
