package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.NothingHappenedException;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.security.access.AccessDeniedException;
import org.springframework.security.access.prepost.PostAuthorize;
import org.springframework.security.access.prepost.PreAuthorize;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.config.annotation.method.configuration.EnableMethodSecurity;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.access.intercept.AuthorizationFilter;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.bind.annotation.RestControllerAdvice;
import org.springframework.web.client.ResourceAccessException;
import org.springframework.web.server.ResponseStatusException;

@Timeout(120)
class RequestsTest {
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private static ConfigurableApplicationContext context;

    private final String key = UUID.randomUUID().toString();

    record Payment(int amount) {}

    @EnableAutoConfiguration
    @EnableMethodSecurity
    @RestControllerAdvice
    static class App {
        @Bean
        SecurityFilterChain security(HttpSecurity http) throws Exception {
            Filter token = (request, response, chain) -> {
                String role = ((HttpServletRequest) request).getHeader("X-Role");
                Object principal = role.equals("record") ? new Payment(1) : "m-1";
                if (!role.equals("nobody")) {
                    SecurityContextHolder.getContext()
                            .setAuthentication(new TestingAuthenticationToken(principal, "", "ROLE_" + role));
                }
                chain.doFilter(request, response);
            };
            return http.csrf(csrf -> csrf.disable()).addFilterBefore(token, AuthorizationFilter.class).build();
        }

        /** Makes any exception the status that the request names. */
        @ExceptionHandler
        ResponseEntity<Void> advise(Exception thrown, HttpServletRequest request) throws Exception {
            if (request.getHeader("X-Advice") == null) {
                throw thrown;
            }
            return ResponseEntity.status(request.getIntHeader("X-Advice")).build();
        }
    }

    @RestController
    static class Shop {
        @PreAuthorize("hasRole('payer')")
        @PostAuthorize("#then != 'post-authorize'")
        @PostMapping(path = "/paid/{then}", consumes = "application/json")
        Payment pay(@RequestHeader("Idempotency-Key") String key, @PathVariable String then, @RequestBody Payment payment) {
            Apps.run(key);
            return switch (then) {
                case "denied" -> throw new AccessDeniedException("by a second bean");
                case "upstream" -> throw new ResponseStatusException(HttpStatus.UNAUTHORIZED);
                case "timeout" -> throw new ResourceAccessException("the bank", new SocketTimeoutException());
                case "conflict" -> throw new OptimisticLockingFailureException("at the commit of a service");
                case "declined" -> throw new ResponseStatusException(HttpStatus.PAYMENT_REQUIRED);
                case "nothing" -> throw new NothingHappenedException("busy");
                default -> payment;
            };
        }

        @Transactional(noRollbackFor = NothingHappenedException.class)
        @PostMapping("/paid/booked")
        void book(@RequestHeader("Idempotency-Key") String key, boolean commits) {
            Apps.run(key);
            if (commits) {
                throw new NothingHappenedException("untrue");
            }
            TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
        }

        @PostMapping("/paid/futures")
        CompletableFuture<Void> payWithFee(@RequestHeader("Idempotency-Key") String key) {
            return CompletableFuture.allOf(CompletableFuture.failedFuture(new NothingHappenedException("no fee")),
                    CompletableFuture.supplyAsync(() -> Apps.run(key)));
        }

        @PostMapping("/paid/callable")
        Callable<Void> refuseLater(@RequestHeader("Idempotency-Key") String key) {
            return () -> {
                Apps.run(key);
                throw new NothingHappenedException("busy");
            };
        }

        @PostMapping("/newsletter")
        String subscribe() {
            return "subscribed";
        }

        @PostMapping({"/paid/form", "/signup"})
        int form(@RequestHeader("Idempotency-Key") String key) {
            return Apps.run(key);
        }
    }

    @RestController
    static class WithoutProxy {
        private final Integer status = 401;

        @PostMapping("/paid/private")
        private ResponseEntity<Integer> pay(@RequestHeader("Idempotency-Key") String key) {
            return ResponseEntity.status(status).body(Apps.run(key));
        }
    }

    @BeforeAll
    static void start() {
        context = Apps.of(App.class, Shop.class, WithoutProxy.class).web(WebApplicationType.SERVLET)
                .properties("hapax.http.paths=/paid/{*rest}", "management.endpoint.health.show-components=always").run();
    }

    @AfterAll
    static void stop() {
        context.close();
    }

    private static HttpRequest.Builder request(String target) {
        String port = context.getEnvironment().getProperty("local.server.port");
        return HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + target)).header("X-Role", "payer");
    }

    private int send(String target, String body, String... headers) throws Exception {
        var request = request(target).headers("Idempotency-Key", key + target, "Content-Type", "application/json");
        for (int i = 0; i < headers.length; i += 2) {
            request.setHeader(headers[i], headers[i + 1]);
        }
        return HTTP.send(request.POST(BodyPublishers.ofString(body)).build(), BodyHandlers.discarding()).statusCode();
    }

    /** The status of a request with these headers, that of a plain retry, and the runs. */
    private List<Integer> twice(String target, String... headers) throws Exception {
        return List.of(send(target, "{\"amount\":1}", headers), send(target, "{\"amount\":1}"), Apps.runs(key + target));
    }

    @Test
    void theControllersOwnWordCounts() throws Exception {
        assertEquals(List.of(200, 200, 1), twice("/paid/ok"));
        assertEquals(List.of(402, 402, 1), twice("/paid/declined"));
        assertEquals(List.of(500, 500, 2), twice("/paid/nothing"));
    }

    @Test
    void oneFutureDoesNotVouchForAnother() throws Exception {
        assertEquals(List.of(500, 409, 1), twice("/paid/futures"));
        assertEquals(List.of(500, 500, 2), twice("/paid/callable"));
    }

    @Test
    void afterTheBodyWasEnteredNoStatusReleases() throws Exception {
        assertEquals(List.of(403, 403, 1), twice("/paid/denied", "X-Advice", "403"));
        assertEquals(List.of(401, 401, 1), twice("/paid/upstream"));
        assertEquals(List.of(401, 401, 1), twice("/paid/private"));
    }

    @Test
    void aFailureOfIoOrAfterTheReturnLeavesDoubt() throws Exception {
        assertEquals(List.of(400, 409, 1), twice("/paid/timeout", "X-Advice", "400"));
        assertEquals(List.of(400, 409, 1), twice("/paid/post-authorize", "X-Advice", "400"));
        assertEquals(List.of(422, 409, 1), twice("/paid/conflict", "X-Advice", "422"));
        assertEquals(List.of(406, 409, 1), twice("/paid/ok", "Accept", "image/png"));
    }

    @Test
    void aFailureBeforeTheBodyIsNeverDoubt() throws Exception {
        assertEquals(List.of(403, 200, 1), twice("/paid/role", "X-Role", "guest"));
        assertEquals(List.of(500, 200, 1), twice("/paid/type", "Content-Type", "text/plain", "X-Advice", "500"));
        assertEquals(500, send("/paid/body", "{", "X-Advice", "500"));
        assertEquals(List.of(200, 200, 1), twice("/paid/body"));
    }

    @Test
    void theEndOfTheTransactionCounts() throws Exception {
        assertEquals(List.of(500, 409, 1), twice("/paid/booked?commits=true"));
        assertEquals(List.of(200, 409, 1), twice("/paid/booked?commits=false"));
    }

    @Test
    void aRequestNeedsACallerWithAnId() throws Exception {
        assertEquals(List.of(400, 200, 1), twice("/paid/nobody", "X-Role", "nobody"));
        assertEquals(List.of(400, 200, 1), twice("/paid/record", "X-Role", "record"));
        assertEquals(1, Apps.logged("caller is unknown"));
    }

    @Test
    void anUnlistedPathNeedsNoKeyButHonoursOne() throws Exception {
        assertEquals(List.of(200, 200, 1), twice("/signup"));
        var anonymous = request("/newsletter").setHeader("X-Role", "nobody").POST(BodyPublishers.noBody());
        assertEquals("subscribed", HTTP.send(anonymous.build(), BodyHandlers.ofString()).body());
    }

    @Test
    void aFormMayBringANewCsrfToken() throws Exception {
        String part = "--b\r\nContent-Disposition: form-data; name=";
        var forms = Map.of("application/x-www-form-urlencoded", "_csrf=%s&amount=%s",
                "multipart/form-data; boundary=b", part + "_csrf\r\n\r\n%s\r\n" + part + "amount\r\n\r\n%s\r\n--b--\r\n");
        for (var form : forms.entrySet()) {
            var statuses = new ArrayList<Integer>();
            for (Object[] fields : new Object[][] {{"a", 1}, {"bb", 1}, {"a", 2}}) {
                statuses.add(send("/paid/form?" + form.getKey().length(), form.getValue().formatted(fields),
                        "Content-Type", form.getKey()));
            }
            assertEquals(List.of(200, 200, 422), statuses);
        }
    }

    @Test
    void healthIsUp() throws Exception {
        assertEquals("{\"status\":\"UP\"}", HTTP.send(request("/actuator/health/hapax").build(), BodyHandlers.ofString()).body());
    }
}
