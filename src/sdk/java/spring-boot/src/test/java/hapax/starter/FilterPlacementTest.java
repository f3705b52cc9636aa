package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.internal.Check;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;

@Timeout(120)
class FilterPlacementTest {
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private String key = UUID.randomUUID().toString();

    static class App {
        @Bean
        SecurityFilterChain security(HttpSecurity http) throws Exception {
            return http.csrf(csrf -> csrf.disable()).build();
        }

        @Bean
        Filter apiKeys() {
            return (request, response, chain) -> {
                if (((HttpServletRequest) request).getHeader("X-Api-Key").equals("right")) {
                    chain.doFilter(request, response);
                } else {
                    ((HttpServletResponse) response).setStatus(401);
                }
            };
        }
    }

    @RestController
    static class Shop {
        @Autowired
        TransactionTemplate transaction;

        @PostMapping("/charges")
        int pay(@RequestHeader("Idempotency-Key") String key) {
            return Apps.run(key);
        }

        @Autowired
        JdbcTemplate database;

        @PostMapping("/booked")
        int book(@RequestHeader("Idempotency-Key") String key) {
            database.execute("CREATE TEMPORARY TABLE bookings () ON COMMIT DROP");
            return Apps.run(key);
        }

        @PostMapping("/later")
        Callable<Integer> rollBack() {
            return () -> transaction.execute(status -> {
                status.setRollbackOnly();
                return 7;
            });
        }
    }

    /** An earlier filter has the transaction, whose first commit fails if the request asks for that. */
    static class Committing {
        @Bean
        Filter transactions(TransactionTemplate transaction) {
            return (request, response, chain) -> transaction.executeWithoutResult(status -> {
                Assertions.assertDoesNotThrow(() -> chain.doFilter(request, response));
                String commit = request.getParameter("fails");
                Check.that(commit == null || Apps.run(commit) > 1, "the commit fails");
            });
        }
    }

    @Test
    void aRollbackInAnEarlierFilterIsNoSuccess() throws Exception {
        try (var context = app().sources(Committing.class).properties("hapax.http.paths=/booked").run()) {
            String failing = "/booked?fails=commit-" + key;
            send(context, failing, "right");
            assertEquals(List.of(409, 1), List.of(send(context, failing, "right"), Apps.runs(key)));
            key = UUID.randomUUID().toString();
            assertEquals(List.of(200, 200, 1),
                    List.of(send(context, "/booked", "right"), send(context, "/booked", "right"), Apps.runs(key)));
        }
    }

    private static SpringApplicationBuilder app() {
        return Apps.of(Apps.All.class, App.class, Shop.class).web(WebApplicationType.SERVLET)
                .properties("hapax.http.paths=/charges,/later", "hapax.http.one-caller=true");
    }

    private int send(ApplicationContext context, String path, String apiKey) throws Exception {
        var uri = URI.create("http://127.0.0.1:" + context.getEnvironment().getProperty("local.server.port") + path);
        var request = HttpRequest.newBuilder(uri).headers("Idempotency-Key", key, "X-Api-Key", apiKey);
        return HTTP.send(request.POST(BodyPublishers.noBody()).build(), BodyHandlers.discarding()).statusCode();
    }

    @Test
    void itComesAfterAFilterWithoutAnOrder() throws Exception {
        try (var context = app().run()) {
            assertEquals(List.of(200, 401), List.of(send(context, "/charges", "right"), send(context, "/charges", "wrong")));
        }
    }

    @Test
    void itsPathsAreThoseOfSpringMvc() throws Exception {
        try (var context = app().properties("spring.mvc.servlet.path=/api").run()) {
            assertEquals(List.of(200, 200, 1),
                    List.of(send(context, "/api/charges", "right"), send(context, "/api/charges", "right"), Apps.runs(key)));
        }
    }

    @Test
    void itSeesTheRollbackOfACallable() throws Exception {
        try (var context = app().run()) {
            assertEquals(List.of(200, 409), List.of(send(context, "/later", "right"), send(context, "/later", "right")));
        }
    }
}
