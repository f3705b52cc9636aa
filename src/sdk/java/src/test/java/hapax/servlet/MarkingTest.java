package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.Verb;
import hapax.harness.Environment;
import hapax.harness.Relay;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The claim of a filter carries the mark. */
class MarkingTest extends InTomcat {
    private Relay relay;
    private HapaxClient relayed;
    private int callsBefore;

    /** The handler responds with the state of the mark. */
    private void serveAfterAGrant(Relay.Handler handler) throws Exception {
        // This time ends the repetition, which would outlive the test.
        relay = new Relay(call -> call.is("http/release") ? call.forward().atLogTime(1L << 50) : handler.handle(call));
        relayed = Environment.client().tenant(client.tenant()).nodes(relay.url()).build();
        options.client(relayed);
        serve((request, response) -> {
            var record = IdempotencyFilter.execution(request).map(it -> client.call(Verb.GET, "http", it.key(), Map.of()));
            response.getWriter().print(record.map(it -> String.valueOf(it.flag("marked"))).orElse("unprotected"));
        });
        post("/first");
        callsBefore = relay.verbs().size();
    }

    private void assertVerbs(String... verbs) {
        assertEquals(List.of(verbs), relay.verbs().stream().skip(callsBefore).toList());
    }

    /** Loses the answer to the first claim with the mark, and answers its copy with this reply. */
    private static Relay.Handler losing(int status, String reply) {
        return call -> {
            if (call.is("http/claim") && call.number() == 3) {
                return Relay.Answer.problem(status, reply, true);
            }
            Relay.Answer answer = call.forward();
            return call.is("http/claim") && call.number() == 2 ? null : answer;
        };
    }

    @AfterEach
    void stop() {
        relay.close();
    }

    @Test
    void aRequestIsTwoCallsUnlessItIsLarge() throws Exception {
        serveAfterAGrant(Relay.Request::forward);
        assertEquals("true", post("/small").body());
        assertEquals("true", post("/large", "text/plain", "x".repeat(20_000)).body());
        assertVerbs("http/claim+mark", "http/end", "http/claim", "renew+mark", "http/end");
    }

    @Test
    void aDeliveryThatMayRunAgainIsNotMarked() throws Exception {
        options.webhook(Webhook.GITHUB, OnFailure.RETRY).keyFrom("header:Idempotency-Key").operation("hooks")
                .verifiedByProxy(true);
        serveAfterAGrant(Relay.Request::forward);
        post("/k");
        assertEquals(List.of(), relay.verbs().stream().filter(it -> it.endsWith("+mark")).toList());
    }

    @Test
    void aRefusedMarkIsSetApart() throws Exception {
        serveAfterAGrant(call -> call.is("http/claim") && call.marks() && call.number() > 1
                ? Relay.Answer.problem(409, "too_late", true) : call.forward());
        assertEquals("true", post("/k").body());
        assertVerbs("http/claim+mark", "http/claim", "renew+mark", "http/end");
    }

    @Test
    void aLostGrantIsGivenUp() throws Exception {
        serveAfterAGrant(losing(403, "forbidden"));
        assertEquals(503, post("/k").statusCode());
        assertTrue(relayed.close(Duration.ofSeconds(30)));
        assertVerbs("http/claim+mark", "http/claim+mark", "http/release");
        assertEquals("open", state("/k"));
    }

    @Test
    void theKeyOfAnUnprotectedRunIsNotReleased() throws Exception {
        options.unavailable(WhenUnavailable.PASS);
        serveAfterAGrant(call -> {
            Relay.Answer answer = call.forward();
            return call.is("http/claim") && call.number() > 1 ? null : answer;
        });
        assertEquals("unprotected", post("/k").body());
        assertTrue(relayed.close(Duration.ofSeconds(30)));
        assertEquals(List.of("http/claim+mark"), relay.verbs().stream().skip(callsBefore).distinct().toList());
    }

    @Test
    void aGapIsNoOutage() throws Exception {
        options.unavailable(WhenUnavailable.PASS);
        serveAfterAGrant(call -> call.is("http/claim") && call.number() > 1
                ? Relay.Answer.problem(503, "unavailable", true).with("field", "gap") : call.forward());
        assertEquals(503, post("/k").statusCode());
    }

    @Test
    void theDoubtOfALostGrantIsFreed() throws Exception {
        serveAfterAGrant(losing(409, "in_doubt"));
        assertEquals("true", post("/k").body());
    }
}
