package hapax.flows;

import static java.util.Collections.nCopies;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Flow;
import hapax.InDoubtException;
import hapax.InFlightException;
import hapax.NothingHappenedException;
import hapax.Worker;
import hapax.harness.Environment;
import hapax.testing.Crashes;
import hapax.testing.Crashes.Crash;
import java.io.IOException;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Flows whose first holder dies or freezes. */
class CrashesTest extends InDatabase {
    record Order(String id, long cents) {}

    record Paid(Order row, String stepKey, long attempt) {}

    @TempDir
    Path directory;

    private final List<String> keys = new ArrayList<>();
    private final Set<String> charges = ConcurrentHashMap.newKeySet();

    @Override
    String dialect() {
        return "sqlite";
    }

    @Override
    String url() {
        return "jdbc:sqlite:" + directory.resolve("shop.db");
    }

    private String newKey() {
        keys.add("k" + keys.size());
        return keys.getLast();
    }

    @Test
    void eachEffectHappensOnceWhereverTheFlowCrashes() {
        var parcels = new ArrayList<String>();
        var flow = flow((key, run) -> {
            run.transaction("row", source).perform(connection -> book(connection, key));
            long price = run.read("price", Long.class, System::nanoTime);
            run.step("psp").repeatWithin(HOUR).perform(stepKey -> charges.add(stepKey + price));
            run.step("ship").lookup(HOUR, stepKey -> Optional.of(Optional.of(stepKey).filter(parcels::contains)
                    .orElseThrow(() -> new NothingHappenedException("no parcel")))).perform(parcels::add);
            run.step("mail").perform(effects::add);
            return key;
        });
        List<Crash> crashes = Crashes.everywhere(flow, () -> flow.execute(newKey()), _ -> {
            assertEquals(nCopies(4, keys.size()), List.of(booked().size(), charges.size(), parcels.size(), effects.size()));
            assertEquals("completed", settled(keys.getLast()));
        });
        assertEquals(16, crashes.size());
        assertEquals(List.of("before mail", "after mail", "before the flow is recorded as ended"),
                crashes.stream().filter(crash -> crash.stepInDoubt().isPresent()).map(Crash::place).toList());
    }

    @Test
    void anEffectBetweenStepsIsFound() {
        var flow = flow((key, run) -> {
            run.step("a").perform(_ -> {});
            return effects.add(key);
        });
        var failure = assertThrows(AssertionError.class,
                () -> Crashes.everywhere(flow, () -> flow.execute(newKey()), _ -> assertEquals(keys, effects)));
        assertTrue(failure.getMessage().startsWith("after a crash before the flow is recorded as ended"), failure.getMessage());
    }

    @Test
    void aCallWithAnOldKeyIsFound() {
        var flow = flow((_, run) -> run.step("a").call(effects::add));
        var failure = assertThrows(AssertionError.class, () -> Crashes.everywhere(flow, () -> flow.execute("k"), _ -> {}));
        assertTrue(failure.getMessage().contains("a new key each time"));
    }

    @Test
    void aHolderThatWakesAfterItsSuccessorHasFinishedRepeatsNothing() throws SQLException {
        Flow.Body<String, Object> body = (key, run) -> {
            run.transaction("row", source).perform(connection -> book(connection, key));
            run.step("psp").repeatWithin(HOUR).perform(charges::add);
            run.step("mail").perform(effects::add);
            return key;
        };
        for (String place : List.of("before row is recorded as begun", "before row", "after row", "before psp is recorded as begun",
                "before psp", "after psp", "before mail is recorded as begun")) {
            String key = newKey();
            var freezer = new Freezer(place);
            var old = flow(body);
            old.probe(freezer);
            var first = CompletableFuture.runAsync(() -> assertThrows(InFlightException.class, () -> old.execute(key)), THREADS);
            lapse(freezer.frozen.join());
            assertEquals(key, flow(body).execute(key).value());

            freezer.woken.complete(null);
            first.join();
            assertEquals(List.of(keys, keys.size(), keys.size()), List.of(booked(), charges.size(), effects.size()), place);
        }
    }

    @Test
    void aHolderThatWasOnlySlowEndsItsOwnDoubt() {
        Flow.Body<String, Object> body = (_, run) -> run.step("mail").call(effects::add);
        var freezer = new Freezer("before mail");
        var old = flow(body);
        old.probe(freezer);
        var first = CompletableFuture.runAsync(() -> old.execute("k"), THREADS);
        lapse(freezer.frozen.join());
        assertThrows(InDoubtException.class, () -> flow(body).execute("k"));

        freezer.woken.complete(null);
        first.exceptionally(_ -> null).join();
        assertEquals(List.of(true, 1), List.of(flow(body).execute("k").value(), effects.size()));
    }

    @Test
    @SuppressWarnings("try") // A worker needs no call.
    void aWorkerFinishesWhatPythonHasBegun() throws IOException, SQLException, InterruptedException {
        Path sdk = Path.of(System.getProperty("basedir"));
        var command = new ProcessBuilder("python3", "-B", sdk.resolve("src/test/resources/begin_flow.py").toString(),
                directory.resolve("shop.db").toString()).redirectErrorStream(true);
        command.environment().put("PYTHONPATH", sdk.resolve("../python").toString());
        command.environment().put("HAPAX_NODES", Environment.variable("HAPAX_NODES"));
        command.environment().put("HAPAX_TENANT", client.tenant());
        Process python = command.start();
        String printed = python.inputReader().readAllAsString().strip();
        assertEquals(0, python.waitFor(), printed);

        var ended = new CountDownLatch(2);
        Flow<Order, Paid> flow = client.flow("pay", Order.class, Paid.class).parameter("order").key(Order::id)
                .define((order, run) -> {
                    Order row = run.transaction("row", source, Order.class).call(db -> new Order(book(db, "java"), 0));
                    String stepKey = run.step("psp", String.class).repeatWithin(HOUR).call(key -> key);
                    ended.countDown();
                    return new Paid(row, stepKey, run.attempt());
                });
        try (var worker = Worker.start(flow)) {
            ended.await();
        }
        assertEquals(new Order("row", 5), flow.execute(new Order("a", 5)).value().row());
        assertEquals(new Paid(new Order("row", 6), printed, 2), flow.execute(new Order("b", 6)).value());
        assertEquals(List.of("python a", "python b"), booked());
    }
}
