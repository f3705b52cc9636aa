package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import hapax.HapaxException;
import hapax.InDoubtException;
import hapax.UnavailableException;
import hapax.harness.Relay;
import hapax.harness.Relay.Answer;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** A missing record proves nothing if the key is made of a missing id, may have expired, or may have been lost. */
class MissingRecordTest extends BehindRelay {
    @Test
    void aKeyOfAMissingIdRunsNothing() throws IOException {
        start(Relay.Request::forward);
        for (String key : List.of("null", "m1:null", new UUID(0, 0).toString())) {
            var refused = assertThrows(HapaxException.class, () -> client.once("op", key, 1, Long.class).execute(it -> fail(key)));
            assertEquals(Optional.of("key"), refused.reply().text("field"));
        }
    }

    @Test
    void aMessageFromBeforeTheMemoryIsInDoubt() throws IOException {
        start(Relay.Request::forward);
        Instant old = Instant.now().minus(Duration.ofDays(30));
        assertThrows(InDoubtException.class, () -> client.once("op", "old", 1, Long.class).queuedAt(old).execute(it -> fail()));

        assertFalse(client.once("op", "k", 1, Long.class).queuedAt(Instant.now()).execute(it -> 7L).replayed());
        assertEquals(7L, client.once("op", "k", 1, Long.class).queuedAt(old).execute(it -> fail()).value());
    }

    @Test
    void aGapIsAnAnswer() throws IOException {
        start(request -> Answer.problem(503, "unavailable", true).with("field", "gap").with("detail", "close the gap"));
        var refused = assertThrows(UnavailableException.class, () -> client.once("op", "k", 1, Long.class).execute(it -> fail()));
        assertFalse(refused.isOutage());
        assertTrue(refused.getMessage().contains("close the gap"), refused.getMessage());
        assertEquals(List.of("claim+mark"), relay.verbs());
    }

    @Test
    void anEarlierNodeMustBeUpgradedFirst() throws IOException {
        start(request -> Answer.problem(400, "invalid", true).with("field", "queued_at_ms"));
        var once = client.once("op", "k", 1, Long.class).queuedAt(Instant.now());
        assertTrue(assertThrows(HapaxException.class, () -> once.execute(it -> fail())).getMessage().contains("upgrade the nodes"));
    }
}
