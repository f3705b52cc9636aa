package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.Doubt;
import hapax.MismatchException;
import hapax.NothingHappenedException;
import hapax.RejectedException;
import hapax.SpentException;
import hapax.TryAgainException;
import hapax.spring.CurrentExecution;
import hapax.spring.Idempotent;
import io.micrometer.core.instrument.MeterRegistry;
import jakarta.validation.ConstraintViolationException;
import jakarta.validation.constraints.Positive;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.http.ResponseEntity;
import org.springframework.retry.annotation.Backoff;
import org.springframework.retry.annotation.EnableRetry;
import org.springframework.retry.annotation.Retryable;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.security.access.AccessDeniedException;
import org.springframework.security.access.prepost.PreAuthorize;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.config.annotation.method.configuration.EnableMethodSecurity;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.validation.annotation.Validated;

@Timeout(120)
class MethodsTest {
    private static ConfigurableApplicationContext context;
    private static Service service;

    private final String key = UUID.randomUUID().toString();

    record Payment(String merchant, String id, Instant sent) {}

    static class Receipt {
        public BigDecimal amount = new BigDecimal("12.30");
        public Instant at = Instant.now();
    }

    @EnableAsync
    @EnableRetry
    @EnableMethodSecurity
    @EnableAutoConfiguration
    static class App {}

    @Validated
    static class Service {
        @Idempotent(operation = "op", key = "#key", rejected = ArithmeticException.class)
        public ResponseEntity<List<Receipt>> respond(String key, int status) {
            return ResponseEntity.status(status / Integer.signum(status)).header("X-Token", "" + CurrentExecution.get().token())
                    .header("Set-Cookie", "a=b").body(List.of(new Receipt()));
        }

        @Idempotent(operation = "op", key = "'p:' + #payment.id", tenant = "#payment.merchant", firstSent = "#payment.sent")
        public int pay(Payment payment) {
            return Apps.run(payment.id());
        }

        @PreAuthorize("hasRole('payer')")
        @Retryable(retryFor = TryAgainException.class, backoff = @Backoff(1))
        @Transactional
        @Idempotent(operation = "op", key = "#key", compare = "#key")
        public int guarded(String key, @Positive int amount) {
            if (Apps.run(key) == 1) {
                throw new NothingHappenedException("busy");
            }
            return (int) CurrentExecution.get().attempt();
        }

        @Idempotent(operation = "op", key = "#key", compare = "#order['ammount']")
        public int misspelt(String key, Map<String, Integer> order) {
            return Apps.run(key);
        }

        @Async
        @Idempotent(operation = "op", key = "#key")
        public CompletableFuture<Integer> later(String key) {
            return CompletableFuture.completedFuture(Apps.run(key));
        }

        @Idempotent(operation = "op", key = "#key", recover = "find", recoverAfter = "${after:0s}")
        public String crash(String key, int amount) {
            throw new IllegalStateException("broken");
        }

        private Optional<String> find(String key, Doubt doubt) {
            return Optional.of(key + doubt.attempt());
        }
    }

    @BeforeAll
    static void start() {
        context = Apps.of(App.class, Service.class).run();
        service = context.getBean(Service.class);
    }

    @AfterAll
    static void stop() {
        SecurityContextHolder.clearContext();
        context.close();
    }

    private static void logIn(String role) {
        SecurityContextHolder.getContext().setAuthentication(new TestingAuthenticationToken("m-1", "", "ROLE_" + role));
    }

    @Test
    void aResponseOfPlainClassesIsReplayed() {
        var first = service.respond(key, 201);
        var retry = service.respond(key, 201);
        assertEquals(List.of(201, first.getHeaders().get("x-token"), first.getBody().get(0).at, new BigDecimal("12.30")),
                List.of(retry.getStatusCode().value(), retry.getHeaders().get("x-token"), retry.getBody().get(0).at,
                        retry.getBody().get(0).amount));
        assertNull(retry.getHeaders().get("set-cookie"));

        assertThrows(MismatchException.class, () -> service.respond(key, 202));
        assertEquals(1, context.getBean(MeterRegistry.class).get("hapax.idempotent").tag("outcome", "mismatch").timer().count());
    }

    @Test
    void aResponseThatReportsAFailureIsNoSuccess() {
        assertEquals(504, service.respond(key, 504).getStatusCode().value());
        assertEquals("in_doubt", Apps.state(context, key));
    }

    @Test
    void aRefusalIsFinal() {
        assertInstanceOf(ArithmeticException.class,
                assertThrows(RejectedException.class, () -> service.respond(key, 0)).getCause());
        assertNull(assertThrows(RejectedException.class, () -> service.respond(key, 0)).getCause());
    }

    @Test
    void tenantAndTimeComeFromTheArguments() {
        Instant now = Instant.now();
        assertEquals(List.of(1, 2, 1), Stream.of("a", "b", "a").map(it -> service.pay(new Payment(it, key, now))).toList());
        assertThrows(SpentException.class, () -> service.pay(new Payment("c", key, now.minus(Duration.ofDays(3000)))));
    }

    @Test
    void aMissingPartFailsBeforeTheWork() {
        Instant now = Instant.now();
        for (Payment payment : Arrays.asList(null, new Payment("a", null, now), new Payment("a", " ", now),
                new Payment(null, key, now), new Payment("a", key, null))) {
            assertThrows(IllegalArgumentException.class, () -> service.pay(payment));
        }
        assertEquals(0, Apps.runs(key) + Apps.runs(" "));
    }

    @Test
    void soDoesAComparisonOfNothing() {
        assertThrows(IllegalArgumentException.class, () -> service.misspelt(key, Map.of("amount", 5)));
        assertEquals(0, Apps.runs(key));
    }

    @Test
    void securityValidationAndRetriesAreOutside() {
        logIn("payer");
        assertEquals(List.of(2, 2), List.of(service.guarded(key, 1), service.guarded(key, 1)));
        assertThrows(ConstraintViolationException.class, () -> service.guarded(key, -1));
        logIn("guest");
        assertThrows(AccessDeniedException.class, () -> service.guarded(key, 1));
    }

    @Test
    void anAsyncMethodRunsOnce() {
        assertEquals(List.of(1, 1), List.of(service.later(key).join(), service.later(key).join()));
    }

    @Test
    void aRetryRecovers() {
        assertThrows(IllegalStateException.class, () -> service.crash(key, 1));
        assertEquals(key + 1, service.crash(key, 1));
    }
}
