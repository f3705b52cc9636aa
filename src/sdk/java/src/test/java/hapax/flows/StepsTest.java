package hapax.flows;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import hapax.Flow;
import hapax.HapaxClient;
import hapax.InDoubtException;
import hapax.InFlightException;
import hapax.MismatchException;
import hapax.Once;
import hapax.RejectedException;
import hapax.Run;
import hapax.TryAgainException;
import hapax.TypeRef;
import hapax.Work;
import hapax.harness.Environment;
import hapax.harness.Relay;
import java.io.IOException;
import java.math.BigDecimal;
import java.net.ConnectException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class StepsTest extends WithFlows {
    record Order(String id, BigDecimal amount) {}

    @Test
    void everyAttemptGetsTheSameTypedValues() {
        var orders = List.of(new Order("o", new BigDecimal("12.30")));
        var flow = flow((_, run) -> {
            assertEquals(orders, run.step("list", new TypeRef<List<Order>>() {}).call(_ -> orders));
            assertArrayEquals(new byte[] {-1, 0}, run.step("bytes", byte[].class).call(_ -> new byte[] {-1, 0}));
            assertEquals("", run.step("empty", String.class).call(_ -> ""));
            effects.add(run.read("attempt", Long.class, run::attempt) + " " + run.started());
            run.step("last").perform(_ -> {});
            failOnce();
            return run.attempt();
        });
        var unfinished = assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertEquals("a secret", unfinished.getCause().getMessage());
        assertFalse(get("k").members().toString().contains("secret"));

        assertEquals(2L, flow.execute("k").value());
        assertEquals(effects.get(0), effects.get(1));
        assertTrue(flow.execute("k").replayed());
    }

    @Test
    void aRecordNamesItsHolder() {
        Object seen = flow((_, run) -> run.step("a").call(_ -> get("k").members().toString())).execute("k").value();
        assertTrue(seen.toString().contains(", pid " + ProcessHandle.current().pid()), seen.toString());
    }

    @Test
    void anotherRequestIsAMismatch() {
        var flow = client.flow("pay", Order.class, Long.class).key(Order::id)
                .define((_, run) -> run.step("a", Long.class).call(_ -> 1L));
        flow.execute(new Order("k", BigDecimal.ONE));
        assertThrows(MismatchException.class, () -> flow.execute(new Order("k", BigDecimal.TEN)));
    }

    @Test
    void theClassesOfExceptionsSayHowAStepHasEnded() {
        var failures = new ArrayList<IOException>(List.of(new ConnectException(), new IOException("declined")));
        var flow = flow((_, run) -> run.step("psp").retryable(ConnectException.class)
                .rejected(e -> "declined".equals(e.getMessage())).call(_ -> {
                    throw failures.removeFirst();
                }));
        assertInstanceOf(TryAgainException.class, assertThrows(InFlightException.class, () -> flow.execute("k")).getCause());
        assertEquals(Map.of("error", "IOException", "message", "declined"),
                assertThrows(RejectedException.class, () -> flow.execute("k")).result().orElseThrow().as(Object.class));
    }

    @Test
    void theExceptionOfAFutureDoesNotVouchForItsStep() {
        var flow = flow((_, run) -> run.step("psp").retryable(ConnectException.class)
                .call(_ -> CompletableFuture.failedFuture(new ConnectException()).join()));
        assertThrows(InDoubtException.class, () -> flow.execute("k"));
    }

    @Test
    void aCheckedFailureBeforeTheFirstStepFreesTheKey() {
        var flow = flow((_, _) -> {
            throw new IOException();
        });
        assertInstanceOf(IOException.class, assertThrows(TryAgainException.class, () -> flow.execute("k")).getCause());
        assertEquals(1L, flow((_, _) -> 1L).execute("k").value());
    }

    @Test
    void aCaughtMistakeStillBlocksTheFlow() {
        var flow = flow((_, run) -> {
            run.step("a").perform(effects::add);
            assertThrows(IllegalArgumentException.class, () -> run.step("b").repeatWithin(Duration.ofDays(-1)));
            assertThrows(IllegalArgumentException.class, () -> run.step("c").perform(effects::add));
            return "done";
        });
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertEquals(List.of(1, true), List.of(effects.size(), isBlocked("k")));
    }

    @Test
    void aStepFromASecondThreadIsRefusedWhileOneRuns() {
        var flow = flow((_, run) -> run.step("a").call(_ -> {
            var second = CompletableFuture.runAsync(() -> run.step("b").perform(effects::add), THREADS);
            assertInstanceOf(IllegalStateException.class, assertThrows(CompletionException.class, second::join).getCause());
            return "a";
        }));
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertEquals(List.of(List.of(), true), List.of(effects, isBlocked("k")));
        assertEquals("a", flow((_, run) -> run.step("a").call(_ -> fail())).execute("k").value());
    }

    @Test
    void aFlowDoesNotCompletePastAStepThatAnotherThreadStillRuns() {
        var caller = Thread.currentThread();
        var hasReturned = new AtomicBoolean();
        var leaked = new CompletableFuture<Run>();
        var impatient = flow((_, run) -> {
            THREADS.execute(() -> run.step("a").perform(key -> {
                leaked.complete(run);
                while (!hasReturned.get() || caller.getState() != Thread.State.WAITING) {
                    Thread.yield();
                }
                effects.add(key);
            }));
            leaked.join();
            hasReturned.set(true);
            return "not paid";
        });
        assertThrows(InFlightException.class, () -> impatient.execute("k"));
        assertThrows(IllegalStateException.class, () -> leaked.join().step("b").perform(effects::add));
        assertFalse(isBlocked("k"));

        flow((_, run) -> run.step("a").call(_ -> fail())).execute("k");
        assertEquals(List.of(1, "completed"), List.of(effects.size(), settled("k")));
    }

    @Test
    void anInterruptBetweenStepsLeavesNoDoubt() {
        var flow = flow((_, run) -> {
            run.step("a").perform(_ -> Thread.currentThread().interrupt());
            run.step("b").perform(effects::add);
            return "done";
        });
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertTrue(Thread.interrupted());
        assertEquals(List.of(), effects);
        assertEquals("done", flow.execute("k").value());
    }

    @Test
    void anInterruptInAStepIsAnUnknownOutcome() {
        var flow = flow((_, run) -> run.step("a").retryable(Exception.class).call(_ -> {
            throw new InterruptedException();
        }));
        assertThrows(InDoubtException.class, () -> flow.execute("k"));
        assertTrue(Thread.interrupted());
    }

    @Test
    void anErrorReachesTheCallerAlsoIfTheBodyCatchesIt() {
        var flow = flow((_, run) -> {
            assertThrows(LinkageError.class, () -> run.step("a").perform(_ -> {
                throw new LinkageError();
            }));
            return "done";
        });
        assertThrows(LinkageError.class, () -> flow.execute("k"));
        assertEquals("in_doubt", settled("k"));
    }

    @Test
    void aResultThatCannotBeStoredOrReadBlocksTheFlow() {
        var large = flow((_, run) -> run.step("a").call(_ -> "x".repeat(300_000)));
        assertThrows(InFlightException.class, () -> large.execute("large"));
        assertTrue(isBlocked("large"));

        assertThrows(InFlightException.class, () -> flow((_, run) -> {
            run.step("a").call(_ -> "text");
            failOnce();
            return null;
        }).execute("k"));
        assertThrows(InFlightException.class, () -> flow((_, run) -> run.step("a", Order.class).call(_ -> fail())).execute("k"));
        assertTrue(isBlocked("k"));
    }

    @Test
    void anEmptyFindProvesNothing() {
        var flow = flow((_, run) -> run.step("a").lookup(Duration.ZERO, _ -> Optional.of(List.of())).call(key -> {
            effects.add(key);
            throw new IOException();
        }));
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertEquals(1, effects.size());
    }

    @Test
    void whatAWorkerCouldNotRunIsRefusedBeforeTheClaim() {
        Flow<Object, Object> untyped = client.flow("pay", Object.class, Object.class).key(_ -> "k").define((_, _) -> fail());
        assertThrows(IllegalArgumentException.class, () -> untyped.execute(new Order("k", BigDecimal.ONE)));
        assertThrows(IllegalArgumentException.class, () -> untyped.execute("x".repeat(200_000)));
        assertThrows(IllegalArgumentException.class,
                () -> builder().options((_, once) -> once.repeatWithin(HOUR)).define((_, _) -> fail()).execute("k"));
        assertEquals(0, client.records(Map.of()).count());
    }

    @Test
    void aBeginWhoseAnswerIsLostLeavesNoDoubt() throws IOException {
        Flow.Body<String, Object> body = (_, run) -> run.step("a").call(effects::add);
        var isCut = new AtomicBoolean(true);
        Relay.Handler losesAnswers = request -> {
            Relay.Answer answer = request.forward();
            return request.is("step") && isCut.get() ? null : answer;
        };
        var options = Environment.client().tenant(client.tenant()).timeout(Duration.ofSeconds(1));
        try (var relay = new Relay(losesAnswers); HapaxClient cut = options.nodes(relay.url()).build()) {
            var flow = cut.flow("pay", String.class, Object.class).key(key -> key).lease(Duration.ofSeconds(2)).define(body);
            assertThrows(InFlightException.class, () -> flow.execute("k"));
            isCut.set(false);
        }
        assertEquals(List.of(), effects);
        assertEquals(true, flow(body).execute("k").value());
    }

    @Test
    void oneStepWithAWindowRunsAgainWithTheSameKey() {
        Once<Long> once = client.once("pay", "k", 1, Long.class).repeatWithin(HOUR);
        Work<Long, RuntimeException> work = execution -> {
            effects.add(execution.stepKey());
            failOnce();
            return 7L;
        };
        assertThrows(IllegalStateException.class, () -> once.execute(work));
        assertEquals(List.of(7L, 7L), List.of(once.execute(work).value(), once.execute(work).value()));
        assertEquals(List.of(effects.get(0), effects.get(0)), effects);
    }

    @Test
    void aDoubtHasTheKeyThatItsWorkGot() {
        Once<String> once = client.once("pay", "k", 1, String.class);
        assertThrows(IOException.class, () -> once.execute(execution -> {
            effects.add(execution.stepKey());
            throw new IOException();
        }));
        client.reconcile("pay", Duration.ZERO, doubt -> Optional.of(effects.add(doubt.stepKey())).filter(_ -> false));
        effects.add(once.recover(Duration.ZERO, doubt -> Optional.of(doubt.stepKey())).execute(_ -> fail()).value());
        assertEquals(List.of(36, 3, 1L), List.of(effects.get(0).length(), effects.size(), effects.stream().distinct().count()));
    }

    @Test
    void reconcileLeavesFlowsAlone() {
        assertThrows(InDoubtException.class, () -> flow((_, run) -> run.step("a").call(_ -> 1 / effects.size())).execute("k"));
        assertEquals(1, client.reconcile("pay", Duration.ZERO, _ -> fail()).unknown());
    }
}
