package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import hapax.Key;
import hapax.Reply;
import hapax.Verb;
import hapax.harness.Relay;
import hapax.harness.Relay.Answer;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The mark within the claim. */
class ClaimTest extends BehindRelay {
    @Test
    void anExecutionIsTwoWrites() throws IOException {
        start(Relay.Request::forward);
        executeMarked(client, "k");
        assertEquals(List.of("claim+mark", "complete"), relay.verbs());
        assertEquals(0L, relay.requests().get(0).body().get("wait_ms"));
    }

    @Test
    void aManualMarkAndTheVerbAskForNoMark() throws IOException {
        start(Relay.Request::forward);
        client.once("op", "a", 1, Long.class).mark(false).execute(execution -> 7L);
        client.call(Verb.CLAIM, "op", Key.of("b"), Map.of("request", 1));
        assertEquals(List.of("claim", "complete", "claim"), relay.verbs());
        assertEquals(false, relay.requests().get(0).body().get("mark"));
        assertFalse(relay.requests().get(2).body().containsKey("mark"));
    }

    @Test
    void aLostGrantIsRecoveredWithItsMark() throws IOException {
        start(request -> {
            Answer answer = request.forward();
            return request.is("claim") && request.number() == 1 ? null : answer;
        });
        executeMarked(client, "k");
        client.close();
        assertEquals(List.of("claim+mark", "claim+mark", "complete"), relay.verbs());
        assertEquals(relay.requests().get(0).body(), relay.requests().get(1).body());
        assertEquals(Optional.of(1L), get("k").number("attempt"));
    }

    @Test
    void aMarkedGrantWithLittleLeaseLeftIsRenewedBeforeTheWork() throws IOException {
        start(request -> request.is("claim") ? request.forward().with("lease_left_ms", 0) : request.forward());
        executeMarked(client, "k");
        assertEquals(List.of("claim+mark", "renew", "complete"), relay.verbs());
    }

    @Test
    void withASlowClockTheMarkIsSetApart() throws IOException {
        assertFallsBack(request -> {
            request.body().put("not_after_ms", (Long) request.body().get("not_after_ms") - 3_600_000);
            return request.forward();
        });
    }

    private void assertFallsBack(Relay.Handler refusal) throws IOException {
        start(request -> request.is("claim") && request.marks() ? refusal.handle(request) : request.forward());
        executeMarked(client, "a");
        executeMarked(client, "b");
        client.close();
        assertEquals(List.of("claim+mark", "claim", "renew+mark", "complete", "claim", "renew+mark", "complete"), relay.verbs());
        assertSecondClaimIsPlain();
    }

    @Test
    void aWaiterMarksApart() throws IOException {
        Reply first = direct.call(Verb.CLAIM, "op", Key.of("k"), Map.of("request", 1));
        start(request -> {
            if (request.is("claim") && request.number() == 2) {
                direct.call(Verb.RELEASE, "op", Key.of("k"), Map.of("token", Replies.token(first), "unknown", false));
            }
            return request.forward();
        });
        executeMarked(client, "k");
        assertEquals(List.of("claim+mark", "claim", "renew+mark", "complete"), relay.verbs());
        assertSecondClaimIsPlain();
    }

    private void assertSecondClaimIsPlain() {
        Map<String, Object> plain = relay.requests().get(1).body();
        assertEquals(relay.requests().get(0).body().get("nonce"), plain.get("nonce"));
        assertEquals(Cluster.HOLD_MAX_MS, plain.get("wait_ms"));
        assertEquals(false, plain.get("mark"));
        assertFalse(plain.containsKey("not_after_ms"));
    }
}
