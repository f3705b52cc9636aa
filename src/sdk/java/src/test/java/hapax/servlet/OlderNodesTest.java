package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.harness.Environment;
import hapax.harness.Logs;
import hapax.harness.Relay;
import hapax.internal.Json;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A relay plays a node of version 0.2.0, which refuses the members that it does not know. */
class OlderNodesTest extends InTomcat {
    private Relay relay;

    private static Optional<String> unknownField(Map<String, Object> call) {
        Stream<String> members = Stream.of("route/strict", "route/any_path", "route/keep_body", "route/key_from/0", "http/begun");
        return members.filter(it -> Json.has(call, "/" + it)).map(it -> it.replace("/0", "").replace('/', '.')).findFirst()
                .or(() -> Optional.of("route.webhook").filter(it -> Json.write(call).contains("\"svix\"")));
    }

    private void serveBehind(Predicate<Relay.Request> reachesOlderNode) throws Exception {
        relay = new Relay(call -> {
            Optional<String> field = unknownField(call.body()).filter(it -> reachesOlderNode.test(call));
            return field.isPresent() ? Relay.Answer.problem(400, "invalid", true).with("field", field.get()) : call.forward();
        });
        options.client(Environment.client().tenant(client.tenant()).nodes(relay.url()).build());
        serve((request, response) -> {
            if (request.getRequestURI().startsWith("/marked")) {
                IdempotencyFilter.execution(request).orElseThrow().mark();
            }
            response.setStatus(Integer.parseInt(request.getQueryString()));
        });
    }

    @AfterEach
    void stop() {
        relay.close();
    }

    @Test
    void aClaimWithANewOptionIsRefused() throws Exception {
        options.strict(false).route("/strict", route -> route.strict(true))
                .route("/list", route -> route.keyFrom(List.of("json:/a", "json:/b")))
                .route("/svix", route -> route.operation("svix").webhook(Webhook.SVIX, OnFailure.RETRY).keyFrom("json:/a"));
        serveBehind(call -> true);
        try (var logs = new Logs()) {
            for (String path : List.of("/strict", "/list", "/svix")) {
                var response = post(path + "?201");
                assertEquals(503, response.statusCode());
                assertTrue(response.body().contains("\"reply\":\"version\""), response.body());
            }
            assertEquals(3, logs.count("needs nodes of 0.3.0"));
        }
        assertStored(201, "", post("/lax?201"));
    }

    @Test
    void anEndIsSentAgainAndReleasesNothingMore() throws Exception {
        options.strict(true).route("/marked", route -> route.strict(false));
        serveBehind(call -> call.is("http/end"));
        Map<String, String> states = Map.of("/?201", "completed", "/?404", "in_doubt", "/marked?404", "in_doubt",
                "/marked?402", "completed");
        for (String target : states.keySet()) {
            post(target);
            assertEquals(states.get(target), state(target), target);
        }
    }

    @Test
    void noStatusReleasesAWebhookWhoseWorkHasBegun() throws Exception {
        options.strict(false).operation("hooks").webhook(Webhook.GITHUB, OnFailure.IN_DOUBT).keyFrom("header:Idempotency-Key");
        serveBehind(call -> call.is("http/end"));
        for (int status : List.of(302, 400)) {
            assertEquals(status, post("/marked?" + status).statusCode());
            assertEquals(409, post("/marked?" + status).statusCode());
        }
    }
}
