package hapax.flows;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Flow;
import hapax.HapaxException;
import hapax.InFlightException;
import hapax.RejectedException;
import hapax.Row;
import hapax.Worker;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

@SuppressWarnings("try") // A worker needs no call.
class WorkerTest extends WithFlows {
    record Order(String merchant, String id, long cents) {}

    @Test
    void workersFinishAFlowOfATenantBelowOnce() {
        var ended = new CompletableFuture<String>();
        Flow<Order, Long> flow = client.flow("pay", Order.class, Long.class).key(Order::id)
                .tenant(order -> client.tenant() + "/" + order.merchant()).options((order, once) -> once.revision(order.cents()))
                .define((order, run) -> {
                    run.step("a").perform(effects::add);
                    failOnce();
                    run.step("b").perform(effects::add);
                    ended.complete(run.tenant() + " " + order);
                    return order.cents();
                });
        var order = new Order("m", "k", 5);
        assertThrows(InFlightException.class, () -> flow.execute(order));
        try (var one = Worker.start(flow); var other = Worker.start(flow)) {
            assertEquals(client.tenant() + "/m " + order, ended.join());
        }
        assertTrue(flow.execute(order).replayed());
        assertEquals(2, effects.size());
    }

    @Test
    void aStopLetsTheRunningStepEndAndBeginsNoOther() {
        var running = new CompletableFuture<Void>();
        var caller = Thread.currentThread();
        var closing = new CompletableFuture<Void>();
        var flow = flow((_, run) -> {
            run.step("a").perform(_ -> {});
            failOnce();
            run.step("b").perform(_ -> {
                running.complete(null);
                closing.join();
                while (caller.getState() != Thread.State.WAITING) {
                    Thread.yield();
                }
                effects.add("b");
            });
            return run.step("c").call(_ -> effects.add("c"));
        });
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        try (var worker = Worker.start(flow)) {
            running.join();
            closing.complete(null);
        }
        assertEquals(List.of("b"), effects);
        flow.execute("k");
        assertEquals(List.of("b", "c"), effects);
    }

    @Test
    void anArgumentThatComesBackAsAnotherRequestBlocksTheFlow() {
        var cents = new AtomicLong(6);
        Flow<Order, Long> flow = client.flow("pay", Order.class, Long.class).key(Order::id)
                .resume(String.class, Order::id, id -> new Order("m", id, cents.get())).define((order, run) -> {
                    run.step("a").perform(effects::add);
                    failOnce();
                    return order.cents();
                });
        assertThrows(InFlightException.class, () -> flow.execute(new Order("m", "k", 5)));
        assertThrows(InFlightException.class, () -> flow.execute(new Order("m", "k", 5)), "a retry");
        assertThrows(InFlightException.class, () -> flow.resume(row("k"), () -> false));
        assertTrue(isBlocked("k"));

        cents.set(5);
        Row seen = row("k");
        assertEquals(5, flow.resume(seen, () -> false).value());
        assertEquals("changed", assertThrows(HapaxException.class, () -> flow.resume(seen, () -> false)).reply().name());
    }

    @Test
    void aWorkerTakesTheOptionsOfTheArgument() {
        var flow = builder().options((_, once) -> once.rejected(IOException.class)).define((_, run) -> {
            run.step("a").perform(effects::add);
            failOnce();
            throw new IOException();
        });
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertThrows(RejectedException.class, () -> flow.resume(row("k"), () -> false));
    }

    @Test
    void twoFlowsOfOneOperationAreRefused() {
        assertThrows(IllegalArgumentException.class, () -> Worker.start(flow((_, _) -> 1), flow((_, _) -> 2)));
    }
}
