package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.Database;
import hapax.Flow;
import hapax.HapaxClient;
import hapax.InFlightException;
import hapax.TryAgainException;
import hapax.spring.CurrentExecution;
import hapax.spring.IdempotencyFilterCustomizer;
import hapax.spring.Idempotent;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.WebApplicationType;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

@Timeout(120)
class FlowsTest {
    private static ConfigurableApplicationContext context;
    private static Service service;
    private static JdbcTemplate jdbc;

    private final String key = UUID.randomUUID().toString();

    static class Service {
        @Transactional
        public int insert(String key) {
            return jdbc.update("INSERT INTO ledger VALUES (?)", key);
        }

        @Transactional
        @Idempotent(operation = "op", key = "#key", transaction = true)
        public int book(String key) throws IOException {
            jdbc.update("INSERT INTO ledger VALUES (?)", key);
            return failOnce(key);
        }

        @Idempotent(operation = "op", key = "#key", repeatWithin = "23h")
        public int charge(String key) throws IOException {
            return failOnce(CurrentExecution.get().stepKey());
        }
    }

    static class Flows {
        @Bean
        Flow<String, Integer> pay(HapaxClient client, Database database, Service ledger) {
            return client.flow("op", String.class, Integer.class).key(key -> key).define((key, run) -> {
                run.transaction("book", database).perform(connection -> ledger.insert(key));
                return failOnce(key);
            });
        }
    }

    @RestController
    static class Shop {
        private final Flow<String, Integer> flow;

        Shop(HapaxClient client, Database database) {
            flow = client.flow("shop", String.class, Integer.class).define((key, run) -> {
                run.step("first").perform(stepKey -> {});
                failOnce(key);
                try {
                    return run.transaction("book", database, Integer.class).call(connection -> jdbc.update("DELETE FROM absent"));
                } catch (TryAgainException e) {
                    return run.step("fallback", Integer.class).call(stepKey -> 7);
                }
            });
        }

        @Bean
        static IdempotencyFilterCustomizer routes() {
            return filter -> filter.oneCaller().route("/orders", route -> route.onlyFlows(true))
                    .route("/checked", route -> route.onlyFlows(true));
        }

        @Bean
        static SecurityFilterChain security(HttpSecurity http) throws Exception {
            return http.csrf(csrf -> csrf.disable()).build();
        }

        @PostMapping("/orders")
        public int order(@RequestHeader("Idempotency-Key") String key) {
            Apps.run("request " + key);
            return flow.execute(key).value();
        }

        @PostMapping("/checked")
        public int check(@RequestHeader("Idempotency-Key") String key, @RequestHeader("X-Funds") boolean hasFunds) {
            if (!hasFunds) {
                throw new ResponseStatusException(HttpStatus.PAYMENT_REQUIRED);
            }
            int paid = flow.execute(key).value();
            throw new ResponseStatusException(HttpStatus.BAD_GATEWAY, "no receipt for " + paid);
        }
    }

    private static int failOnce(String key) throws IOException {
        if (Apps.run(key) == 1) {
            throw new IOException();
        }
        return Apps.runs(key);
    }

    @BeforeAll
    static void start() throws IOException {
        context = Apps.of(Apps.All.class, Service.class, Flows.class, Shop.class).web(WebApplicationType.SERVLET).run();
        service = context.getBean(Service.class);
        jdbc = context.getBean(JdbcTemplate.class);
        jdbc.execute("CREATE TABLE IF NOT EXISTS ledger (key text)");
        Process table = new ProcessBuilder(System.getenv().getOrDefault("HAPAX_PROGRAM", "hapax"), "sql", "postgres").start();
        jdbc.execute(table.inputReader().readAllAsString());
    }

    @AfterAll
    static void stop() {
        context.close();
    }

    private int rows() {
        return jdbc.queryForObject("SELECT count(*) FROM ledger WHERE key = ?", Integer.class, key);
    }

    @Test
    @SuppressWarnings("unchecked") // It is the bean above.
    void aWorkerFinishesTheFlowsThatAreBeans() throws InterruptedException {
        Flow<String, Integer> flow = context.getBean(Flow.class);
        assertThrows(InFlightException.class, () -> flow.execute(key));
        Apps.until(() -> Apps.state(context, key).equals("completed"));
        assertEquals(List.of(2, 1), List.of(flow.execute(key).value(), rows()));
    }

    @Test
    void aTransactionIsRolledBackAfterAnyFailureAndCommitsOnce() throws IOException {
        assertThrows(TryAgainException.class, () -> service.book(key));
        assertEquals(0, rows());
        assertEquals(List.of(2, 2, 1), List.of(service.book(key), service.book(key), rows()));
    }

    @Test
    void aControllersClientGets409AndThenTheAnswerOfAFlowThatWentPastARollback() throws IOException, InterruptedException {
        String port = context.getEnvironment().getProperty("local.server.port");
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/orders")).header("Idempotency-Key", key)
                .POST(HttpRequest.BodyPublishers.noBody()).build();
        try (var http = HttpClient.newHttpClient()) {
            assertEquals(409, http.send(request, BodyHandlers.ofString()).statusCode());
            assertEquals("7", http.send(request, BodyHandlers.ofString()).body());
            assertEquals("7", http.send(request, BodyHandlers.ofString()).body());
        }
        assertEquals(2, Apps.runs("request " + key));
    }

    @Test
    void aRefusalOfAControllerOrOfItsArgumentsIsHeldAgainstTheFlow() throws IOException, InterruptedException {
        String port = context.getEnvironment().getProperty("local.server.port");
        var statuses = new ArrayList<Integer>();
        try (var http = HttpClient.newHttpClient()) {
            for (String funds : List.of("true", "false", "invalid", "true", "false", "invalid")) {
                var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/checked"))
                        .headers("Idempotency-Key", key, "X-Funds", funds).POST(HttpRequest.BodyPublishers.noBody()).build();
                statuses.add(http.send(request, BodyHandlers.discarding()).statusCode());
            }
        }
        assertEquals(List.of(409, 409, 409, 502, 410, 410), statuses);
    }

    @Test
    void aTransactionIsRefusedWithinAnother() {
        context.getBean(TransactionTemplate.class)
                .executeWithoutResult(status -> assertThrows(IllegalStateException.class, () -> service.book(key)));
        assertEquals(0, Apps.runs(key));
    }

    @Test
    void aMethodWithAWindowRunsAgainWithTheSameKey() throws IOException {
        assertThrows(IOException.class, () -> service.charge(key));
        assertEquals(List.of(2, 2), List.of(service.charge(key), service.charge(key)));
    }
}
