package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import hapax.harness.Environment;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Futures, streams, interrupts, Errors and closing. */
class ExecuteTest {
    private final HapaxClient client = Environment.client().build();

    private Once<Object> once() {
        return client.once("op", "k", 1, Object.class);
    }

    private Object retry() {
        return once().execute(execution -> "ran again").value();
    }

    static Work<Object, Exception> throwing(Exception exception) {
        return execution -> {
            throw exception;
        };
    }

    @Test
    void aFutureOfAStreamRunsToItsEndUnderTheClaim() {
        once().execute(execution -> CompletableFuture.supplyAsync(() -> Stream.of(1).map(it -> execution.isLost())));
        assertEquals(List.of(false), retry());
    }

    @Test
    void aLazyValueInsideAResultIsNeverASuccess() {
        record Receipt(List<Object> lines) {}
        assertThrows(IllegalStateException.class, () -> once().execute(execution -> new Receipt(List.of(Stream.of(1)))));
        assertThrows(InDoubtException.class, this::retry);
    }

    @Test
    void theFailureOfAFutureLeavesDoubt() {
        var refused = new IOException();
        var done = once().retryable(IOException.class).executeAsync(execution -> CompletableFuture.failedFuture(refused));
        assertSame(refused, assertThrows(ExecutionException.class, done::get).getCause());
        assertThrows(InDoubtException.class, this::retry);
    }

    @Test
    void cancellingDoesNotLoseTheOutcome() {
        var started = new CompletableFuture<Void>();
        var receipt = new CompletableFuture<String>();
        var done = once().executeAsync(execution -> {
            started.complete(null);
            return receipt;
        });
        started.join();
        done.cancel(true);
        receipt.complete("first");
        assertEquals("first", retry());
    }

    @Test
    void anInterruptedThreadRunsNothing() {
        Thread.currentThread().interrupt();
        assertFalse(assertThrows(UnavailableException.class, () -> once().execute(execution -> fail())).isOutage());
        assertTrue(Thread.interrupted());
    }

    @Test
    void anInterruptDuringTheWorkLosesNeitherTheResultNorTheInterrupt() {
        once().execute(execution -> {
            Thread.currentThread().interrupt();
            return "first";
        });
        assertTrue(Thread.interrupted());
        assertEquals("first", retry());
    }

    @Test
    void anInterruptedExceptionIsNeverRetryable() {
        assertThrows(InterruptedException.class, () -> once().retryable(e -> true).execute(throwing(new InterruptedException())));
        assertThrows(InDoubtException.class, this::retry);
    }

    @Test
    void anErrorLeavesDoubtAtOnceAndItsMessageIsNotStored() {
        assertThrows(OutOfMemoryError.class, () -> once().rejected(e -> true).execute(execution -> {
            throw new OutOfMemoryError("secret");
        }));
        Row row = client.records(Map.of("state", "in_doubt")).findAny().orElseThrow();
        assertEquals(Optional.of("the work threw java.lang.OutOfMemoryError"), row.details().text("release_reason"));
    }

    @Test
    void noMessageBlocksARelease() {
        for (String message : Arrays.asList("x" + "😀".repeat(200), "\ud83d", "\0\n", "", null)) {
            assertThrows(TryAgainException.class,
                    () -> once().waitUpTo(Duration.ZERO).execute(throwing(new NothingHappenedException(message))));
        }
        assertEquals("ran again", retry());
    }

    @Test
    void nothingHappenedInAnInnerCallDoesNotReleaseTheOuterKey() {
        assertThrows(UnrecordedException.class, () -> once().execute(
                execution -> client.once("op", "inner", 1, Object.class).execute(throwing(new NothingHappenedException("no")))));
        assertThrows(InDoubtException.class, this::retry);
    }

    @Test
    void nestingOnTheSameKeyDoesNotWait() {
        once().execute(execution -> assertThrows(InFlightException.class,
                () -> once().waitUpTo(Duration.ofHours(1)).execute(inner -> fail())).getMessage());
        assertTrue(retry().toString().contains("nested"));
    }

    @Test
    void badArgumentsAreRefusedBeforeTheClaim() {
        List.<Executable>of(
                () -> client.once("op", "\ud83d", 1, Long.class),
                () -> client.once("Op", "k", 1, Long.class),
                () -> client.once("op", "k", 1, new TypeRef<CompletableFuture<Long>>() {}),
                () -> client.once("op", "k", 1, new TypeRef<List<StringBuilder>>() {}),
                () -> once().retention(Duration.ofSeconds(-1))
        ).forEach(call -> assertThrows(IllegalArgumentException.class, call));
        assertEquals("invalid", assertThrows(HapaxException.class, () -> once().value("1e3").execute(it -> fail())).reply().name());
    }

    @Test
    void aRetentionBeyondThePolicyDoesNotLoseTheResult() {
        once().retention(Duration.ofDays(30_000)).execute(execution -> "first");
        assertEquals("first", retry());
    }

    @Test
    void closeWaitsForAnUnrecordedOutcome() {
        HapaxClient flaky = Environment.client().tenant(client.tenant()).timeout(Duration.ofSeconds(2))
                .nodes(Environment.faulty("complete:" + "503,".repeat(11) + "pass")).build();
        Once<String> once = flaky.once("op", "k", 1, String.class);
        var unrecorded = assertThrows(UnrecordedException.class, () -> once.execute(execution -> "first"));
        assertTrue(unrecorded.getMessage().startsWith("the work ran"), unrecorded.getMessage());
        assertEquals(Optional.of("first"), unrecorded.value(String.class));
        assertTrue(flaky.close(Duration.ofSeconds(30)));
        assertEquals("first", once().waitUpTo(Duration.ZERO).execute(execution -> fail()).value());
        assertThrows(IllegalStateException.class, () -> once.execute(execution -> fail()));
    }

    @Test
    void closeReportsRunningWorkAndLetsItFinish() {
        assertEquals(false, once().execute(execution -> client.close(Duration.ZERO)).value());
        assertTrue(client.close(Duration.ZERO));
    }

    @Test
    void aListingHasAllPagesAndBinaryKeys() {
        Set<Key> keys = Set.of(Key.of("a&b"), Key.of("ä"), Key.of(new byte[] {-1, 0}));
        keys.forEach(key -> client.once("op", key, 1, Void.class).execute(execution -> null));
        assertEquals(keys, client.records(Map.of("limit", "1")).map(Row::key).collect(Collectors.toSet()));
    }

    @Test
    void theTraceIsThatOfTheCallingThread() {
        String trace = "00-" + "a".repeat(32) + "-" + "b".repeat(16) + "-01";
        var current = new ThreadLocal<String>();
        current.set(trace);
        Environment.client().tenant(client.tenant()).traceparent(current::get).build()
                .once("op", "k", 1, Long.class).executeAsync(execution -> CompletableFuture.completedFuture(1L)).join();
        assertEquals(Optional.of(trace), once().execute(execution -> fail()).reply().text("first_trace"));
    }
}
