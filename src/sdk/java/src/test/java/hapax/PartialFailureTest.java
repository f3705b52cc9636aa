package hapax;

import static hapax.ExecuteTest.throwing;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.harness.Environment;
import java.net.ConnectException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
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

    private static void refuseFee() {
        throw new NothingHappenedException("no fee");
    }

    /** The charges after a call and its retry. */
    private int chargesOf(Consumer<Runnable> feeAndCharge) {
        var charges = new AtomicInteger();
        Once<Object> once = once();
        for (int i = 0; i < 2; i++) {
            assertThrows(RuntimeException.class, () -> once.execute(execution -> {
                feeAndCharge.accept(charges::incrementAndGet);
                return 1;
            }));
        }
        return charges.get();
    }

    private static void joinBoth(Runnable charge) {
        var fee = CompletableFuture.runAsync(PartialFailureTest::refuseFee);
        CompletableFuture.allOf(fee, CompletableFuture.runAsync(charge)).join();
    }

    @Test
    void aFutureProvesNothing() {
        assertEquals(1, chargesOf(PartialFailureTest::joinBoth));
    }

    @Test
    void norDoesAStepOfAParallelStream() {
        assertEquals(1, chargesOf(charge -> {
            var charged = new CompletableFuture<Void>();
            Runnable fee = () -> {
                charged.join();
                refuseFee();
            };
            Runnable step = () -> {
                charge.run();
                charged.complete(null);
            };
            Stream.of(step, fee).parallel().forEach(Runnable::run);
        }));
    }

    @Test
    void theWorkItselfCanPassAVerdictOn() {
        assertEquals("open", stateAfter(once(), execution -> {
            try {
                return CompletableFuture.runAsync(PartialFailureTest::refuseFee).join();
            } catch (CompletionException e) {
                throw (NothingHappenedException) e.getCause();
            }
        }));
    }

    @Test
    void workThatRunsWithinAParallelStreamStillHasItsOwnWord() {
        Stream.of("a", "b").parallel().forEach(name -> assertThrows(TryAgainException.class,
                () -> client.once("op", name, 1, Object.class).execute(throwingItself())));
    }

    private static Work<Object, RuntimeException> throwingItself() {
        return execution -> {
            throw new NothingHappenedException("no fee");
        };
    }

    @Test
    void reconcileTakesNoVerdictFromAFuture() {
        assertEquals("in_doubt", stateAfter(once(), throwing(new TimeoutException())));
        Reconciled counts = client.reconcile("op", Duration.ZERO, doubt -> {
            joinBoth(() -> {});
            return Optional.empty();
        });
        assertEquals(new Reconciled(0, 0, 0, 0, 0, 1, List.of()), counts);
    }

    @Test
    void strictCanOnlyBeTrue() {
        assertEquals("open", stateAfter(once().strict(true), throwing(new ConnectException())));
        assertTrue(assertThrows(IllegalArgumentException.class, () -> once().strict(false)).getMessage().contains("remove it"));
    }

    @Test
    void onePartOfALookupProvesNothing() {
        var nothing = new NothingHappenedException("no fee");
        for (Exception thrown : new Exception[] {
            new CompletionException(nothing), with(new NothingHappenedException("no fee"), new TimeoutException()),
        }) {
            Once<Object> once = once().recover(Duration.ZERO, doubt -> {
                throw thrown;
            });
            assertEquals("in_doubt", stateAfter(once, throwing(new TimeoutException())));
            assertThrows(InDoubtException.class, () -> once.execute(execution -> "ran again"));
        }
    }
}
