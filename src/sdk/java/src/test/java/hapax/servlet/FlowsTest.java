package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Flow;
import hapax.InFlightException;
import hapax.Reply;
import hapax.UnrecordedException;
import hapax.Worker;
import hapax.internal.Lease;
import hapax.internal.Replies;
import hapax.internal.RequestFlows;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class FlowsTest extends InTomcat {
    private final List<String> effects = new CopyOnWriteArrayList<>();
    private final AtomicBoolean hasFailed = new AtomicBoolean();

    private void failOnce() throws IOException {
        if (!hasFailed.getAndSet(true)) {
            throw new IOException();
        }
    }

    private Flow<Integer, String> flow(Flow.Body<Integer, String> body) {
        return client.flow("pay", Integer.class, String.class).define(body);
    }

    @SuppressWarnings("try") // A worker needs no call.
    private void assertRefusedUntilFinished(boolean catches) throws Exception {
        var ended = new CompletableFuture<Optional<String>>();
        var flow = flow((number, run) -> {
            run.step("first").perform(effects::add);
            failOnce();
            ended.complete(run.caller());
            return "paid " + number;
        });
        options.onlyFlows(true).caller(_ -> "Ann");
        serve((_, response) -> {
            try {
                response.getWriter().print(flow.execute(effects.size()).value());
            } catch (InFlightException e) {
                if (!catches) {
                    throw e;
                }
                response.getWriter().print("sorry");
            }
        });

        HttpResponse<String> first = post("/");
        assertEquals(List.of(409, List.of("1")), List.of(first.statusCode(), first.headers().allValues("Retry-After")));
        assertEquals(422, post("/", "text/plain", "another body").statusCode());
        try (var worker = Worker.start(flow)) {
            assertEquals(Optional.of("Ann"), ended.join());
        }
        assertStored(200, "paid 0", post("/"));
        assertEquals(1, effects.size());
    }

    @Test
    void aClientGets409UntilAWorkerHasFinishedTheFlow() throws Exception {
        assertRefusedUntilFinished(false);
    }

    @Test
    void alsoIfTheHandlerAnswersWithASuccess() throws Exception {
        assertRefusedUntilFinished(true);
    }

    @Test
    void aHandlerThatCatchesAnErrorOfItsFlowHasNoLastWord() throws Exception {
        var flow = flow((_, run) -> {
            run.step("first").perform(effects::add);
            throw new LinkageError();
        });
        options.onlyFlows(true);
        serve((_, response) -> response.getWriter().print(assertThrows(LinkageError.class, () -> flow.execute(1))));
        assertEquals(409, post("/").statusCode());
    }

    @Test
    void aFlowWhoseEndIsNotRecordedIsUnfinished() {
        var shadow = new Lease(null, null, Map.of(), new Reply(Map.of("token", "0", "lease_left_ms", 0L)), 0);
        var flows = new RequestFlows(null, shadow);
        assertThrows(UnrecordedException.class, () -> flows.watch(() -> {
            throw new UnrecordedException(Replies.local("unavailable", "no node has answered"), "paid", null);
        }));
        assertInstanceOf(InFlightException.class, flows.unfinished().orElseThrow());
    }

    @Test
    void aRetryGoesOnWithTheFirstArgument() throws Exception {
        var flow = flow((number, run) -> {
            run.step("first").perform(effects::add);
            failOnce();
            return "paid " + number;
        });
        options.onlyFlows(true);
        serve((_, response) -> response.getWriter().print(flow.execute(effects.size()).value()));
        assertEquals(409, post("/").statusCode());
        assertStored(200, "paid 0", post("/"));
    }

    @Test
    void aFailureOutsideTheFlowLeavesNoDoubt() throws Exception {
        var flow = flow((_, run) -> run.step("first", String.class).call(key -> effects.add(key) ? "paid" : ""));
        options.onlyFlows(true);
        serve((_, response) -> {
            String paid = flow.execute(1).value();
            failOnce();
            response.getWriter().print(paid);
        });
        assertEquals(500, post("/").statusCode());
        assertStored(200, "paid", post("/"));
        assertEquals(1, effects.size());
    }

    @Test
    void aFlowWithoutAKeyNeedsTheOptionAndRunsOnceInARequest() throws Exception {
        var flow = flow((_, _) -> "paid");
        options.route("/flows", route -> route.onlyFlows(true));
        serve((_, response) -> response.getWriter().print(
                assertThrows(IllegalStateException.class, () -> List.of(flow.execute(1), flow.execute(2))).getMessage()));
        assertTrue(post("/other").body().contains("onlyFlows"));
        assertTrue(post("/flows").body().contains("a second call"));
    }

    @Test
    void aHandlerWithAWindowRunsAgainWithTheSameKey() throws Exception {
        options.repeatWithin(Duration.ofHours(23));
        serve((request, response) -> {
            effects.add(IdempotencyFilter.execution(request).orElseThrow().stepKey());
            failOnce();
            response.getWriter().print("paid");
        });
        assertEquals(500, post("/").statusCode());
        assertStored(200, "paid", post("/"));
        assertEquals(List.of(effects.getFirst(), effects.getFirst()), effects);
    }

    @Test
    void theTwoOptionsExcludeEachOther() {
        assertThrows(IllegalArgumentException.class, () -> options.onlyFlows(true).repeatWithin(Duration.ofHours(1)).build());
    }
}
