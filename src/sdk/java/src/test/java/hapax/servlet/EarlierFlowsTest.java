package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Flow;
import hapax.HapaxClient;
import hapax.HapaxException;
import hapax.NothingHappenedException;
import hapax.harness.App;
import hapax.harness.Environment;
import hapax.harness.Logs;
import hapax.harness.Relay;
import hapax.internal.Json;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.Filter;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** A retry's response is held against the flows that earlier attempts have called. */
class EarlierFlowsTest extends InTomcat {
    private static final Filter REFUSES_EXCEPTIONS = (request, response, chain) -> {
        try {
            chain.doFilter(request, response);
        } catch (ServletException e) {
            if (!(e.getCause() instanceof IllegalStateException)) {
                throw e;
            }
            ((HttpServletResponse) response).sendError(402);
        }
    };

    private final AtomicInteger runs = new AtomicInteger();
    private volatile Flow<String, String> flow = failsOnce(client);
    private volatile App.Handler early; // Null while the handler calls its flow.

    private Flow<String, String> failsOnce(HapaxClient owner) {
        return owner.flow("pay", String.class, String.class).key(order -> order).define((_, run) -> {
            run.step("psp").perform(_ -> {});
            if (runs.incrementAndGet() == 1) {
                throw new IOException();
            }
            return "paid";
        });
    }

    private void serveFlow() throws Exception {
        options.onlyFlows(true);
        serve((request, response) -> {
            if (early != null) {
                early.handle(request, response);
            } else {
                flow.execute("order-1");
                response.setStatus(201);
            }
        }, REFUSES_EXCEPTIONS);
    }

    private int status(App.Handler answer) throws Exception {
        early = answer;
        return post("/").statusCode();
    }

    /** The client gets 409 while the flow is unfinished. Once it has succeeded, this retry and the next get these statuses. */
    private void assertHeld(App.Handler answer, Integer... afterSuccess) throws Exception {
        serveFlow();
        assertEquals(409, status(null));
        early = answer;
        HttpResponse<String> retry = post("/");
        assertEquals(List.of(409, List.of("1")), List.of(retry.statusCode(), retry.headers().allValues("Retry-After")));

        flow.execute("order-1");
        assertEquals(List.of(afterSuccess), List.of(status(answer), status(null)));
    }

    @Test
    void aRefusal() throws Exception {
        try (var logs = new Logs()) {
            assertHeld((_, response) -> response.setStatus(402), 410, 201);
            assertEquals(1, logs.count("move the handler's checks"));
        }
    }

    @Test
    void aSuccess() throws Exception {
        assertHeld((_, response) -> response.getWriter().print("ok"), 200, 200);
    }

    @Test
    void anErrorPage() throws Exception {
        assertHeld((_, response) -> response.sendError(402), 410, 201);
    }

    @Test
    void aRefusalOfAStream() throws Exception {
        assertHeld((_, response) -> {
            response.setContentType("text/event-stream");
            response.setStatus(402);
            response.getWriter().print("no funds");
        }, 410, 201);
    }

    @Test
    void aRefusalThatAFrameworkMakesOfARetryableException() throws Exception {
        assertHeld((request, response) -> {
            request.setAttribute("org.springframework.web.servlet.DispatcherServlet.EXCEPTION",
                    new NothingHappenedException("no funds"));
            response.setStatus(402);
        }, 410, 201);
    }

    @Test
    void anExceptionThatAnEarlierFilterWouldRefuse() throws Exception {
        assertHeld((_, _) -> {
            throw new IllegalStateException("no funds");
        }, 410, 201);
    }

    private static App.Handler async(int status) {
        return (request, response) -> {
            AsyncContext context = request.startAsync();
            context.start(() -> {
                response.setStatus(status);
                context.complete();
            });
        };
    }

    @Test
    void anAsyncRefusal() throws Exception {
        assertHeld(async(402), 410, 201);
    }

    @Test
    void aSuccessWhoseHandlerGoesOn() throws Exception {
        assertHeld(async(200), 200, 200);
    }

    @Test
    void aTimeout() throws Exception {
        assertHeld((request, _) -> request.startAsync().setTimeout(1), 410, 201);
    }

    @Test
    void anotherRequestDoesNotTakeTheKeyOfAnUnfinishedFlow() throws Exception {
        serveFlow();
        assertEquals(409, status(null));
        early = (_, response) -> response.setStatus(400);
        assertEquals(List.of(422, 201), List.of(post("/", "text/plain", "invalid").statusCode(), status(null)));
    }

    @Test
    void aFlowThatFailedBeforeItsFirstStepOverrulesNothing() throws Exception {
        flow = client.flow("pay", String.class, String.class).define((_, _) -> {
            throw new IOException();
        });
        serveFlow();
        assertEquals(List.of(500, 402, 500), List.of(status(null), status((_, response) -> response.setStatus(402)), status(null)));
    }

    @Test
    void theCheckpointIsNotTheHandlers() throws Exception {
        options.onlyFlows(true);
        serve((request, response) -> response.getWriter().print(assertThrows(IllegalStateException.class,
                () -> IdempotencyFilter.execution(request).orElseThrow().checkpoint("half"))));
        assertTrue(post("/").body().contains("use a step"));
    }

    private List<Integer> statusesWithout(String verb) throws Exception {
        try (var relay = new Relay(call -> call.is(verb) ? Relay.Answer.problem(403, "forbidden", true) : call.forward());
                var relayed = Environment.client().nodes(relay.url()).build()) {
            options.client(relayed);
            flow = failsOnce(relayed);
            serveFlow();
            return List.of(status(null), status((_, response) -> response.setStatus(402)));
        }
    }

    @Test
    void aFlowIsNotClaimedUnlessTheCheckpointNamesIt() throws Exception {
        assertEquals(List.of(503, 402), statusesWithout("renew"));
        assertEquals(0, runs.get());
    }

    @Test
    void aResponseThatNoNodeHasJudgedIsWithheld() throws Exception {
        assertEquals(List.of(409, 503), statusesWithout("http/end"));
    }

    @Test
    void aCheckpointNamesEachFlowOnceAndAsManyAsFit() throws Exception {
        runs.set(1);
        serveFlow();
        assertEquals(500, status((_, response) -> {
            "abcdefghii".chars().forEach(letter -> flow.execute(Character.toString(letter).repeat(255)));
            assertThrows(HapaxException.class, () -> flow.execute("too long".repeat(300)));
            response.setStatus(500);
        }));

        early = (request, response) -> response.getWriter().print(
                Json.write(IdempotencyFilter.execution(request).orElseThrow().lastCheckpoint().orElseThrow().as(Object.class)));
        List<?> named = (List<?>) Json.object(Json.parse(post("/").body())).get("hapax_flows");
        assertEquals("cdefghi".chars().mapToObj(letter -> "pay " + Integer.toHexString(letter).repeat(255)).toList(),
                named.stream().map(entry -> entry.toString().split(" ", 2)[1]).toList());
    }
}
