package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.Key;
import hapax.Verb;
import hapax.harness.App;
import hapax.harness.Environment;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.catalina.LifecycleException;
import org.junit.jupiter.api.AfterEach;

/** For tests that put the filter before a handler in a Tomcat of their own. */
abstract class InTomcat {
    static final String FORM = "application/x-www-form-urlencoded";

    final HapaxClient client = Environment.client().build();
    final FilterBuilder options = IdempotencyFilter.builder().client(client).oneCaller();
    EnumSet<DispatcherType> dispatches = App.DISPATCHES;
    App app;

    void serve(App.Handler handler, Filter... earlier) throws Exception {
        app = new App(0, dispatches, handler, Stream.concat(Stream.of(earlier), Stream.of(options.build())).toArray(Filter[]::new));
    }

    @AfterEach
    void noClaimIsLeft() throws LifecycleException {
        if (app != null) {
            app.close();
        }
        assertTrue(client.close(Duration.ofSeconds(20)));
    }

    HttpResponse<String> post(String target) throws Exception {
        return post(target, "text/plain", "body");
    }

    /** The target is also the key. */
    HttpResponse<String> post(String target, String type, String body) throws Exception {
        return send(app.request(target).headers("Idempotency-Key", target, "Content-Type", type)
                .POST(BodyPublishers.ofString(body)));
    }

    static HttpResponse<String> send(HttpRequest.Builder request) throws Exception {
        return App.HTTP.send(request.build(), BodyHandlers.ofString());
    }

    /** Checks the response, and that a retry gets it as a replay, which it returns. */
    static HttpResponse<String> assertStored(int status, String body, HttpResponse<String> first) throws Exception {
        var retry = App.HTTP.send(first.request(), BodyHandlers.ofString());
        assertEquals(List.of(status, body, status, body),
                List.of(first.statusCode(), first.body(), retry.statusCode(), retry.body()));
        assertEquals(Optional.of("true"), retry.headers().firstValue("Idempotent-Replayed"));
        for (String header : List.of("Content-Type", "Content-Language", "Location")) {
            assertEquals(first.headers().allValues(header), retry.headers().allValues(header));
        }
        return retry;
    }

    /** The record's state, once it is no longer claimed. */
    String state(String key) {
        return client.call(Verb.GET, "http", Key.of(key), Map.of("wait_ms", 30_000)).text("state").orElseThrow();
    }
}
