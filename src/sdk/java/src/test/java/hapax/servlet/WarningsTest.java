package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.Answer;
import hapax.harness.Logs;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Options that are allowed, but unsafe or misspelt. */
class WarningsTest extends InTomcat {
    @Test
    void strictMustBeChosen() throws Exception {
        try (var logs = new Logs()) {
            IdempotencyFilter.builder().client(client).oneCaller().strict(false).route("/a", route -> route.strict(true)).build();
            assertEquals(0, logs.count("strict is not set"));
            options.route("/a", route -> route.operation("a")).build();
            options.build();
            assertEquals(1, logs.count("strict is not set"));
        }
    }

    @Test
    void aWebhookThatRecoversShouldVerify() throws Exception {
        try (var logs = new Logs()) {
            options.webhook(Webhook.GITHUB, OnFailure.IN_DOUBT).recover(Duration.ZERO, (request, doubt) -> Optional.empty());
            options.operation("unsigned").build();
            options.operation("signed").verify((request, body) -> true).build();
            assertEquals(1, logs.count("recover without verify"));
        }
    }

    @Test
    void aNameThatNoRequestHasHadIsLoggedOnce() throws Exception {
        options.required(false).route("/only", route -> route.only("/ammount", "/order"))
                .route("/wrong", route -> route.keyFrom("header:X-Kye")).route("/right", route -> route.keyFrom("header:X-Key"));
        serve((request, response) -> response.setStatus(201));
        try (var logs = new Logs()) {
            send(app.request("/right").header("X-Key", "k").POST(BodyPublishers.noBody()));
            for (String path : List.of("/right", "/wrong", "/wrong", "/only", "/only")) {
                post(path, "application/json", "{\"order\": 1}");
            }
            assertEquals(List.of(0L, 1L, 1L), List.of(logs.count("x-key"), logs.count("x-kye"), logs.count("/ammount")));
        }
    }

    @Test
    void verifyAlsoGuardsARequestWithoutItsOptionalKey() throws Exception {
        options.required(false).verify((request, body) -> Integer.parseInt(new String(body, "UTF-8")) == 1);
        serve((request, response) -> request.getInputStream().transferTo(response.getOutputStream()));
        assertEquals("1", send(app.request("/").POST(BodyPublishers.ofString("1"))).body());
        for (String forged : List.of("2", "throws")) {
            assertEquals(400, send(app.request("/").POST(BodyPublishers.ofString(forged))).statusCode());
        }
    }

    @Test
    void verifyAlsoGuardsARequestThatCallsItselfGrpc() throws Exception {
        options.required(false).route("/signed", route -> route.verify((request, body) -> false));
        Filter http2 = (request, response, chain) -> chain.doFilter(new HttpServletRequestWrapper((HttpServletRequest) request) {
            @Override
            public String getProtocol() {
                return "HTTP/2.0";
            }
        }, response);
        serve((request, response) -> response.setStatus(201), http2);

        assertEquals(400, post("/signed", "application/grpc", "forged").statusCode());
        assertEquals(201, post("/other", "application/grpc", "first").statusCode());
        assertEquals(201, post("/other", "application/grpc", "second").statusCode());
    }

    @Test
    void aFormattedRefusalIsNeverASuccess() {
        Answer formatted = Refusals.formatted(Refusals.UNAVAILABLE, document -> Answer.json(200, "{}"));
        assertEquals(503, formatted.status());
        assertEquals(List.of(new Answer.Header("retry-after", "1"), new Answer.Header("content-type", "application/json")),
                formatted.headers());
        assertEquals(Refusals.UNAVAILABLE, Refusals.formatted(Refusals.UNAVAILABLE, document -> null));
    }
}
