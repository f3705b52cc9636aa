package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Answer;
import hapax.harness.Logs;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import java.net.http.HttpRequest.BodyPublishers;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Options that may be misspelt, and requests that try to pass a check. */
class WarningsTest extends InTomcat {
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
    void grpcPassesOnlyWithoutAKeyAndWithoutVerify() throws Exception {
        options.required(false).route("/signed", route -> route.verify((request, body) -> false));
        Filter http2 = (request, response, chain) -> chain.doFilter(new HttpServletRequestWrapper((HttpServletRequest) request) {
            @Override
            public String getProtocol() {
                return "HTTP/2.0";
            }
        }, response);
        serve((request, response) -> response.setStatus(201), http2);

        assertEquals(400, post("/signed", "application/grpc", "forged").statusCode());
        assertTrue(post("/other", "application/grpc", "with a key").body().contains("such as gRPC"));
        var withoutKey = app.request("/other").header("Content-Type", "application/grpc").POST(BodyPublishers.noBody());
        assertEquals(201, send(withoutKey).statusCode());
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
