package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Key;
import hapax.MismatchException;
import hapax.Verb;
import hapax.harness.Relay;
import hapax.harness.Relay.Answer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The calls of a busy client share requests. */
class BatchesTest extends BehindRelay {
    private final ExecutorService threads = Executors.newCachedThreadPool();

    /** Keeps as many requests under way as may go alone. */
    private void startBusy(Relay.Handler onBatch) throws Exception {
        var arrived = new Semaphore(0);
        client = builder(request -> {
            if ("held".equals(request.body().get("key"))) {
                arrived.release();
                return request.withhold();
            }
            return request.is("batch") ? onBatch.handle(request) : request.forward();
        }).timeout(Duration.ofMinutes(10)).build();
        for (int i = 0; i < Batches.ALONE_MAX; i++) {
            threads.submit(() -> client.call(Verb.GET, "op", Key.of("held"), Map.of()));
        }
        arrived.acquire(Batches.ALONE_MAX);
    }

    @AfterEach
    void stopThreads() {
        threads.shutdownNow();
    }

    @Test
    void eachGetsItsOwnReply() throws Exception {
        startBusy(Relay.Request::forward);
        var runs = new AtomicInteger();
        var callers = new ArrayList<Future<?>>();
        for (long number = 0; number < 20; number++) {
            long own = number;
            callers.add(threads.submit(() -> {
                for (int tries = 0; tries < 2; tries++) {
                    assertEquals(own, client.once("op", "k" + own, own, Long.class).execute(it -> {
                        runs.incrementAndGet();
                        return own;
                    }).value());
                }
                assertThrows(MismatchException.class, () -> client.once("op", "k" + own, -1, Long.class).execute(it -> own));
            }));
        }
        for (Future<?> caller : callers) {
            caller.get();
        }
        assertEquals(20, runs.get());
        assertTrue(relay.verbs().contains("batch"));
    }

    @Test
    void aRenewalGoesAlone() throws Exception {
        startBusy(Relay.Request::forward);
        client.once("op", "k", 1, Long.class).execute(it -> {
            it.checkpoint(1);
            return 7L;
        });
        assertTrue(relay.verbs().stream().anyMatch(verb -> verb.startsWith("renew")));
    }

    @Test
    void whatABatchDoesNotTakeGoesAlone() throws Exception {
        var next = new AtomicReference<Answer>();
        startBusy(request -> next.get());
        var answers = new ArrayList<>(List.of(new Answer(404, Map.of(), null), Answer.problem(503, "overloaded", true),
                new Answer(200, Map.of("answers", List.of(Map.of("status", 413, "reply", "too_large"))), null),
                new Answer(200, Map.of("answers", List.of(Map.of("reply", "granted"))), null),
                new Answer(200, Map.of("answers", List.of()), null)));
        answers.add(null);
        for (Answer answer : answers) {
            next.set(answer);
            executeMarked(client, "k" + answers.indexOf(answer));
        }
        assertTrue(relay.verbs().contains("batch"));
    }

    @Test
    void aCallerThatLeavesGivesItsClaimUp() throws Exception {
        Thread caller = Thread.currentThread();
        startBusy(request -> {
            Answer answer = request.forward();
            if (request.number() > 1) {
                return answer;
            }
            caller.interrupt();
            return request.withhold();
        });
        assertEquals("unavailable", executeNothing());
        assertTrue(Thread.interrupted());
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals("open", direct.call(Verb.GET, "op", Key.of("k"), Map.of("wait_ms", 20_000)).text("state").orElseThrow());
    }
}
