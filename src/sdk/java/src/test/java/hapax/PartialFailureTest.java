package hapax;

import static hapax.ExecuteTest.throwing;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.harness.Environment;
import java.net.ConnectException;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** One step's failure does not vouch for another step. */
class PartialFailureTest {
    private final HapaxClient client = Environment.client().build();
    private String key;

    private Once<Object> once() {
        key = UUID.randomUUID().toString();
        return client.once("op", key, 1, Object.class).retryable(ConnectException.class);
    }

    private String stateAfter(Once<Object> once, Work<Object, Exception> work) {
        assertThrows(Exception.class, () -> once.execute(work));
        return client.call(Verb.GET, "op", Key.of(key), Map.of()).text("state").orElseThrow();
    }

    private static Exception with(Exception thrown, Exception suppressed) {
        thrown.addSuppressed(suppressed);
        return thrown;
    }

    @Test
    void everySuppressedExceptionMustMatch() {
        for (Exception thrown : new Exception[] {
            with(new ConnectException(), new TimeoutException()),
            with(new NothingHappenedException("no"), new TimeoutException()),
            with(new RejectException("declined"), new TimeoutException()),
            with(new CompletionException(new ConnectException()), new TimeoutException()),
            with(new ConnectException(), with(new ConnectException(), new TimeoutException())),
        }) {
            assertEquals("in_doubt", stateAfter(once(), throwing(thrown)));
        }
        assertEquals("open", stateAfter(once(), throwing(with(new ConnectException(), new NothingHappenedException("no")))));
        assertEquals("completed", stateAfter(once(), throwing(with(new RejectException("declined"), new ConnectException()))));
    }

    @Test
    void withStrictAFutureProvesNothing() {
        Work<Object, Exception> both = execution -> CompletableFuture.allOf(
                CompletableFuture.failedFuture(new NothingHappenedException("no fee")), CompletableFuture.completedFuture(1)
        ).join();
        assertEquals("open", stateAfter(once(), both));
        assertEquals("in_doubt", stateAfter(once().strict(true).retryable(RuntimeException.class), both));
        assertEquals("open", stateAfter(once().strict(true), throwing(new ConnectException())));
    }

    @Test
    void norDoesOnePartOfALookup() {
        var nothing = new NothingHappenedException("no fee");
        for (Exception thrown : new Exception[] {
            new CompletionException(nothing), with(new NothingHappenedException("no fee"), new TimeoutException()),
        }) {
            Once<Object> once = once().strict(true).recover(Duration.ZERO, doubt -> {
                throw thrown;
            });
            assertEquals("in_doubt", stateAfter(once, throwing(new TimeoutException())));
            assertThrows(InDoubtException.class, () -> once.execute(execution -> "ran again"));
        }
    }
}
