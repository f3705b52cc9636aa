package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.HapaxClient;
import hapax.Key;
import hapax.Verb;
import hapax.harness.Environment;
import hapax.harness.Relay;
import hapax.harness.Relay.Answer;
import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class HintsTest {
    private final AtomicInteger preferred = new AtomicInteger();
    private long now;
    private final Hints hints = new Hints(
            Stream.of("http://a.invalid:1", "https://B.invalid", "http://[::1]:3").map(URI::create).toList(), preferred, () -> now);

    private int after(long delayMs, int answering, String hint) {
        now += delayMs;
        preferred.set(answering);
        hints.answered(answering, hint);
        return preferred.get();
    }

    @Test
    void onlyAConfiguredNodeIsFollowed() {
        for (String hint : List.of("", "b.invalid", "b.invalid:80", "c.invalid:443", "https://b.invalid:443")) {
            assertEquals(0, after(0, 0, hint));
        }
        assertEquals(1, after(0, 0, "b.INVALID:443"));
        assertEquals(2, after(1000, 1, "[::1]:3"));
    }

    @Test
    void nodesThatNameEachOtherDoNotTakeTurns() {
        assertEquals(1, after(0, 0, "b.invalid:443"));
        assertEquals(1, after(999, 1, "a.invalid:1"));
        assertEquals(0, after(1, 1, "a.invalid:1"));
    }

    @Test
    void aNodeThatFailsIsAvoidedForLongerUntilItAnswers() {
        assertAvoidedFor(10_000);
        assertAvoidedFor(20_000);
        hints.answered(0, "");
        assertAvoidedFor(10_000);
    }

    private void assertAvoidedFor(long backoffMs) {
        hints.failed(0);
        hints.failed(0);
        assertEquals(1, after(backoffMs - 1, 1, "a.invalid:1"));
        assertEquals(0, after(1, 1, "a.invalid:1"));
    }

    @Test
    void callsGoToTheLeaderUntilItFails() throws IOException {
        try (var leader = new Relay(it -> it.number() == 1 ? it.forward() : Answer.problem(503, "unavailable", true));
                var follower = new Relay(it -> new Answer(200, it.forward().body(), leader.hostPort()))) {
            HapaxClient client = Environment.client().nodes(follower.url(), leader.url()).build();
            for (String key : List.of("a", "b", "c", "d", "e")) {
                client.call(Verb.GET, "op", Key.of(key), Map.of());
            }
            assertEquals(List.of("b", "c"), keys(leader));
            assertEquals(List.of("a", "c", "d", "e"), keys(follower));
        }
    }

    private static List<Object> keys(Relay relay) {
        return relay.requests().stream().map(it -> it.body().get("key")).toList();
    }
}
