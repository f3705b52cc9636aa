package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import hapax.harness.App;
import hapax.harness.Environment;
import java.io.IOException;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RecoverTest {
    private final HapaxClient client = Environment.client().build();

    private Once<Object> inDoubt(String key) {
        Once<Object> once = client.withTenant(client.tenant() + "/m-1").once("op", key, 1, Object.class).value("12.34EUR");
        assertThrows(IOException.class, () -> once.execute(execution -> {
            execution.checkpoint("sent");
            throw new IOException();
        }));
        return once;
    }

    private Object recovered(Recovery<Object> recovery) {
        return inDoubt(UUID.randomUUID().toString()).retryable(IOException.class).rejected(TimeoutException.class)
                .recover(Duration.ZERO, recovery).execute(execution -> "ran again").value();
    }

    private static Recovery<Object> throwing(Exception exception) {
        return doubt -> {
            throw exception;
        };
    }

    @Test
    void whatIsFoundIsStoredLikeAResult() {
        for (Object found : List.of(true, 0L, "false", List.of(""))) {
            assertEquals(found, recovered(doubt -> Optional.of(found)));
        }
        assertEquals("sent", recovered(doubt -> doubt.checkpoint().map(it -> it.as(String.class))));
        assertThrows(SpentException.class, () -> recovered(doubt -> Optional.of("x".repeat(300_000))));
        var rejected = assertThrows(RejectedException.class, () -> recovered(throwing(new RejectException(51))));
        assertEquals(51, rejected.result().orElseThrow().as(Integer.class));
    }

    @Test
    void anEmptyFindingDoesNotKnow() throws Exception {
        try (var bank = new App(0, App.DISPATCHES, (request, response) -> response.setStatus(404))) {
            var notFound = App.HTTP.send(bank.request("/").build(), BodyHandlers.ofString());
            for (Object found : List.of(false, "", List.of(), Map.of(), new byte[0], notFound)) {
                assertThrows(InDoubtException.class, () -> recovered(doubt -> Optional.of(found)));
            }
        }
    }

    @Test
    void onlyNothingHappenedReleases() {
        assertEquals("ran again", recovered(throwing(new NothingHappenedException("not found"))));
        List.<Recovery<Object>>of(doubt -> null, doubt -> Optional.empty(), doubt -> Optional.of(Optional.empty()),
                doubt -> Optional.of(Stream.empty()), throwing(new IOException()), throwing(new TimeoutException()))
                .forEach(recovery -> assertThrows(InDoubtException.class, () -> recovered(recovery)));
    }

    @Test
    void aYoungDoubtIsNotLookedUp() {
        Once<Object> once = inDoubt("k").recover(Duration.ofHours(1), doubt -> fail());
        assertThrows(InDoubtException.class, () -> once.execute(execution -> fail()));
        assertEquals(new Reconciled(0, 0, 0, 1, 0, 0, List.of()), client.reconcile("op", Duration.ofHours(1), doubt -> fail()));
    }

    @Test
    void theVerdictOfAFasterCallerWins() {
        assertEquals("theirs", recovered(this::loseTheRace));
    }

    private Optional<Object> loseTheRace(Doubt doubt) {
        client.withTenant(doubt.tenant()).call(Verb.RESOLVE, doubt.operation(), doubt.key(),
                Map.of("token", doubt.token(), "verdict", "complete", "result", "theirs", "reason", "by hand"));
        throw new NothingHappenedException("not found");
    }

    @Test
    void aRefusedVerdictIsNotLookedUpAgain() {
        inDoubt("k");
        var lookups = new AtomicInteger();
        Once<Integer> once = Environment.client().tenant(client.tenant() + "/m-1").nodes(Environment.faulty("resolve:conflict*"))
                .build().once("op", "k", 1, Integer.class).recover(Duration.ZERO, doubt -> Optional.of(lookups.incrementAndGet()));
        assertThrows(InDoubtException.class, () -> once.execute(execution -> fail()));
        assertEquals(1, lookups.get());
    }

    @Test
    void reconcileCountsEachKey() {
        Once<Object> found = inDoubt("found");
        List.of("absent", "unknown", "raced", "fails", "bad answer").forEach(this::inDoubt);
        var absent = new ArrayList<Doubt>();
        Reconciled counts = client.reconcile("op", Duration.ZERO, doubt -> switch (doubt.key().toString()) {
            case "found" -> doubt.value();
            case "absent" -> {
                absent.add(doubt);
                throw new NothingHappenedException("not found");
            }
            case "unknown" -> Optional.empty();
            case "raced" -> loseTheRace(doubt);
            case "bad answer" -> Optional.of(Answer.json(502, "{}"));
            default -> throw new IOException();
        });
        assertEquals(new Reconciled(1, 1, 1, 0, 1, 2, absent), counts);
        assertTrue(found.execute(execution -> fail()).value().toString().startsWith("12.34"));
    }
}
