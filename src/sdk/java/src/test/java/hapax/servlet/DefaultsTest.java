package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;
import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.Answer;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.Test;

/** A filter without any option of safety, judged by how often its handler has paid. */
class DefaultsTest extends InTomcat {
    private final List<String> ledger = new CopyOnWriteArrayList<>();

    /** The handler pays, and answers the status in the query. */
    private void serveShop() throws Exception {
        serve((request, response) -> {
            ledger.add(request.getMethod() + " " + request.getRequestURI());
            response.setStatus(Integer.parseInt(requireNonNullElse(request.getQueryString(), "201")));
        });
    }

    private int send(String method, String path, String key) throws Exception {
        var request = app.request(path).method(method, BodyPublishers.noBody());
        return send(key == null ? request : request.header("Idempotency-Key", key)).statusCode();
    }

    private int paymentsOfTwo(String method, String path) throws Exception {
        ledger.clear();
        send(method, path, method + path);
        send(method, path, method + path);
        return ledger.size();
    }

    @Test
    void noStatusReleases() throws Exception {
        serveShop();
        for (int status : List.of(401, 403, 404, 408, 409, 413, 429, 500, 503)) {
            assertEquals(1, paymentsOfTwo("POST", "/?" + status), "after " + status);
        }
    }

    @Test
    void aChallengeReleasesUnlessTheHandlerHasMadeAClaim() throws Exception {
        serve((request, response) -> {
            ledger.add("entered");
            if (request.getRequestURI().equals("/fee")) {
                client.once("fee", "k", 1, Long.class).execute(execution -> 1L);
            }
            response.setHeader("WWW-Authenticate", "Bearer");
            response.setStatus(401);
        });
        assertEquals(List.of(2, 1), List.of(paymentsOfTwo("POST", "/"), paymentsOfTwo("POST", "/fee")));
    }

    @Test
    void aKeyIsHonouredWithEveryUnsafeMethod() throws Exception {
        options.route("/posts", route -> route.methods("POST"));
        serveShop();
        for (String method : List.of("PUT", "DELETE")) {
            assertEquals(List.of(1, 1), List.of(paymentsOfTwo(method, "/"), paymentsOfTwo(method, "/posts")), method);
            assertEquals(201, send(method, "/posts", null));
        }
        assertEquals(2, paymentsOfTwo("GET", "/posts"));
    }

    @Test
    void onlyAnExemptionOfItsPathPassesAnotherMethodOfARoute() throws Exception {
        options.methods("POST").route("/a", route -> {}).exempt("/a").route("/b", route -> {}).exempt("/{*rest}");
        serveShop();
        assertEquals(List.of(1, 2, 1, 2), List.of(paymentsOfTwo("POST", "/a"), paymentsOfTwo("PUT", "/a"),
                paymentsOfTwo("PUT", "/b"), paymentsOfTwo("POST", "/c")));
    }

    @Test
    void anotherMethodUsesNeitherTheKeyInThePathNorTheLookupOfItsRoute() throws Exception {
        options.route("/orders/{id}", route -> route.methods("POST").keyFrom("path:id"))
                .route("/charges", route -> route.methods("POST").operation("charge")
                        .recover(Duration.ZERO, (request, doubt) -> Optional.of(Answer.json(201, "\"the charge\""))));
        serveShop();
        assertEquals(List.of(201, 201), List.of(send("POST", "/orders/7", null), send("PUT", "/orders/7", null)));
        assertEquals(1, paymentsOfTwo("PUT", "/orders/7"));
        assertEquals(List.of(500, 409), List.of(send("DELETE", "/charges?500", "k"), send("DELETE", "/charges?500", "k")));
    }

    private int deliver(String target, String secret) throws Exception {
        String body = "_csrf=1&action=opened";
        var mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(secret.getBytes(UTF_8), "HmacSHA256"));
        String signature = "sha256=" + HexFormat.of().formatHex(mac.doFinal(body.getBytes(UTF_8)));
        return send(app.request(target).headers("Content-Type", FORM, "X-GitHub-Delivery", "d-1", "X-Hub-Signature-256", signature)
                .POST(BodyPublishers.ofString(body))).statusCode();
    }

    @Test
    void aSignedDeliveryRunsOnceAndAForgedOneNever() throws Exception {
        options.ignoreFields("_csrf").route("/hook", route -> route.operation("hook").webhook(Webhook.GITHUB).secret("right"));
        serveShop();
        assertEquals(400, deliver("/hook", "wrong"));
        assertEquals(List.of(), ledger);
        assertEquals(List.of(404, 409), List.of(deliver("/hook?404", "right"), deliver("/hook?404", "right")));
        assertEquals(1, ledger.size());
    }
}
