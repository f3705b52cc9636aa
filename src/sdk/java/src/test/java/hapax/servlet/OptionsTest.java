package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Answer;
import hapax.Row;
import hapax.harness.Environment;
import hapax.internal.Json;
import jakarta.servlet.Filter;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class OptionsTest extends InTomcat {
    @Test
    void theRefusalsAreThoseOfEveryMiddleware() throws IOException {
        var ours = new HashMap<String, Object>();
        Map.of("no_key", Refusals.noKey("idempotency-key"), "no_caller", Refusals.NO_CALLER, "too_large", Refusals.TOO_LARGE,
                "unreadable", Refusals.UNREADABLE, "unavailable", Refusals.UNAVAILABLE,
                "forbidden", Refusals.notClaimed("forbidden"), "unverified", Refusals.UNVERIFIED,
                "unstable_caller", Refusals.UNSTABLE_CALLER, "unprotectable", Refusals.UNPROTECTABLE
        ).forEach((name, answer) -> ours.put(name, Map.of("status", (long) answer.status(),
                "headers", answer.headers().stream().collect(Collectors.toMap(Answer.Header::name, Answer.Header::value)),
                "body", Json.parse(new String(answer.body(), UTF_8)))));
        assertEquals(Json.object(Json.parse(Environment.read("../http-cases.json"))).get("refusals"), ours);
    }

    @Test
    void invalidOptionsAreNamed() {
        assertThrows(IllegalArgumentException.class, IdempotencyFilter.builder().client(client)::build);
        Consumer<FilterBuilder> hook = it -> it.webhook(Webhook.STRIPE).verifiedByProxy(true).operation("hook");
        assertRefused("credential", it -> it.fingerprintHeaders("Cookie"));
        assertRefused("credential", it -> it.keyFrom("header:Authorization"));
        assertRefused("keyFrom", it -> it.keyFrom("json:id"));
        assertRefused("firstSentFrom", it -> it.firstSentFrom("now"));
        assertRefused("credential", it -> it.firstSentFrom("header:Cookie"));
        assertRefused("also in", it -> it.firstSentFrom("header").fingerprintHeaders("Idempotency-First-Sent"));
        assertRefused("{id}", it -> it.route("/a", route -> route.keyFrom("path:id")));
        assertRefused("combined", it -> it.only("/a").ignore("/b"));
        assertRefused("also in", it -> it.keepHeaders("A").dropHeaders("a"));
        assertRefused("no room", it -> it.tenant("a/b/c/d").caller(request -> 1));
        assertRefused("not a path", it -> it.exempt("/a/*"));
        assertRefused("never applies", it -> it.route("/{*rest}", route -> {}).route("/hooks/{id}", hook));
        assertRefused("never applies", it -> it.exempt("/hooks/{any}").route("/hooks/a", hook));
        assertRefused("of its own", it -> it.webhook(Webhook.GITHUB, OnFailure.RETRY));
        assertRefused("of its own", it -> it.route("/a", hook).route("/b", hook));
        assertRefused("only a 2xx", hook.andThen(it -> it.outcomes(Map.of(400, Outcome.REJECTED))));
        assertRefused("need webhook", it -> it.anyPath(true));
        assertRefused("not in the body", hook.andThen(it -> it.requestBytes(2 << 20)));
        assertRefused("not in the body", it -> it.keyFrom(List.of("header:A", "form:b")).requestBytes(2 << 20));
        assertRefused("{id}", it -> it.keyFrom(List.of("header:A", "path:id")));
        assertRefused("empty", it -> it.keyFrom(List.of()));
        assertRefused("over a minute", it -> it.waitUpTo(Duration.ofSeconds(61)));
        assertRefused("cannot have", it -> it.ignore("/a").route("/a", hook));
    }

    @Test
    void aStatusAloneCannotBeMadeToRelease() {
        assertRefused("Hapax-Outcome: release", it -> it.strict(false));
        assertRefused("Hapax-Outcome: release", it -> it.route("/a", route -> route.shedWithin(Duration.ofMillis(500))));
    }

    @Test
    void aWebhookMustBeVerified() {
        assertRefused("secret(...)", it -> it.operation("hook").webhook(Webhook.STRIPE, OnFailure.IN_DOUBT));
        Consumer<FilterBuilder> signed = it -> it.operation("hook").webhook(Webhook.GITHUB).secret("s");
        assertRefused("empty", signed.andThen(it -> it.secret("")));
        assertRefused("need webhook", it -> it.secret("s"));
        assertRefused("need webhook", it -> it.verifiedByProxy(true));
        assertRefused("use verify", signed.andThen(it -> it.unavailable(WhenUnavailable.PASS)));
        assertRefused("use verify", signed.andThen(it -> it.required(false)));
        assertRefused("use verify", signed.andThen(it -> it.requestBytes(2 << 20)));
    }

    @Test
    void recoverNeedsOneRouteWithItsOwnOperation() {
        Consumer<FilterBuilder> recovers = it -> it.recover(Duration.ZERO, (request, doubt) -> Optional.empty());
        Consumer<FilterBuilder> charge = recovers.andThen(it -> it.operation("charge"));
        assertRefused("one route", charge);
        assertRefused("one route", it -> it.route("/a", recovers));
        assertRefused("one route", it -> it.operation("all").route("/a", recovers));
        assertRefused("one route", it -> it.route("/a", charge).route("/b", route -> route.operation("charge")));
        assertRefused("one route", it -> it.route("/{*rest}", charge));
    }

    private void assertRefused(String words, Consumer<FilterBuilder> changes) {
        String message = assertThrows(IllegalArgumentException.class, () -> {
            FilterBuilder builder = IdempotencyFilter.builder().client(client).oneCaller();
            changes.accept(builder);
            builder.build();
        }).getMessage();
        assertTrue(message.contains(words), message);
    }

    @Test
    void aFunctionSaysWhenARequestWasFirstSent() throws Exception {
        var times = Map.of("/now", Instant.now(), "/old", Instant.parse("2020-01-01T00:00:00Z"), "/ahead", Instant.MAX);
        options.firstSentFrom("key").firstSent(request -> times.get(request.getRequestURI()))
                .route("/hook", route -> route.webhook(Webhook.STRIPE).verifiedByProxy(true).operation("hook"));
        serve((request, response) -> response.getWriter().print("done"));
        for (var expected : Map.of("/now", 200, "/old", 410, "/ahead", 400, "/none", 400, "/hook", 200).entrySet()) {
            assertEquals(expected.getValue(), post(expected.getKey(), "application/json", "{\"id\": 1}").statusCode());
        }
    }

    @Test
    void noSpellingMissesItsRoute() throws Exception {
        options.exempt("/free/{*rest}").route("/a/b:c", route -> route.operation("own")).exempt("/{*rest}");
        serve((request, response) -> response.getWriter().print(IdempotencyFilter.execution(request).isPresent()));
        for (String path : List.of("/a/b%3Ac", "/A//b:c/", "/a;v=1/b:c", "/free/../a/b:c", "/free/..;/a/./b:c")) {
            assertEquals("true", post(path).body(), path);
        }
        assertEquals("false", post("/free/a").body());
    }

    @Test
    void aCallerIsAStringAUuidOrAnInteger() throws Exception {
        UUID uuid = UUID.randomUUID();
        Map<String, Object> callers = Map.of("/id", 42L, "/uuid", uuid, "/null", "null", "/object", Optional.of("m-1"));
        options.caller(request -> callers.get(request.getRequestURI()));
        serve((request, response) -> response.setStatus(201));
        assertEquals(201, post("/id").statusCode());
        assertEquals(201, post("/uuid").statusCode());
        assertEquals(400, post("/null").statusCode());
        assertEquals(500, post("/object").statusCode());
        assertEquals(Set.of(client.tenant() + "/42", client.tenant() + "/" + uuid),
                client.records(Map.of()).map(Row::tenant).collect(Collectors.toSet()));
    }

    @Test
    void twoFiltersOnOneRequestFailUnlessOneExemptsIt() throws Exception {
        Filter outer = IdempotencyFilter.builder().client(client).oneCaller().exempt("/inner").build();
        options.exempt("/outer");
        serve((request, response) -> response.setHeader("Hapax-Outcome", "in_doubt"), outer);
        assertTrue(post("/both").body().contains("two IdempotencyFilters"));
        assertEquals("in_doubt", state("/both"));
        for (String path : List.of("/inner", "/outer")) {
            assertEquals(200, post(path).statusCode());
            assertEquals("in_doubt", state(path));
        }
    }

    @Test
    void aWebhookInheritsNeitherOutcomesNorKeyFrom() throws Exception {
        options.keyFrom("json:/order").outcomes(Map.of(502, Outcome.RELEASE))
                .route("/hook", route -> route.operation("hook").webhook(Webhook.STRIPE).verifiedByProxy(true));
        serve((request, response) -> response.setStatus(502));
        for (int status : List.of(502, 409)) {
            assertEquals(status, post("/hook", "application/json", "{\"id\":\"e\"}").statusCode());
        }
    }

    @Test
    void anEmptyKeyIsNotAnAbsentOne() throws Exception {
        options.required(false).keyFrom((request, body) -> "");
        serve((request, response) -> response.setStatus(201));
        assertEquals(400, post("/").statusCode());
    }
}
