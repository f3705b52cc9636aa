package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.NothingHappenedException;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletResponse;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** What another filter or another step says proves nothing about a handler that has begun. */
class OutsideTest extends InTomcat {
    private static Filter denying(DispatcherType denied) {
        return (request, response, chain) -> {
            if (request.getDispatcherType() == denied) {
                ((HttpServletResponse) response).setHeader("WWW-Authenticate", "Bearer");
                ((HttpServletResponse) response).setStatus(Integer.parseInt(request.getParameter("status")));
            } else {
                chain.doFilter(request, response);
            }
        };
    }

    private void assertInDoubt(int... statuses) throws Exception {
        for (int status : statuses) {
            assertEquals(status, post("/?status=" + status).statusCode());
            assertEquals("in_doubt", state("/?status=" + status));
        }
    }

    @Test
    void aDeniedAsyncDispatchLeavesDoubt() throws Exception {
        serve((request, response) -> request.startAsync().dispatch(), denying(DispatcherType.ASYNC));
        assertInDoubt(401, 302, 429);
        assertTrue(client.records(Map.of()).allMatch(it -> it.details().text("release_reason").orElse("").contains("outside")));
    }

    @Test
    void aDeniedForwardDoesNotRelease() throws Exception {
        dispatches = EnumSet.allOf(DispatcherType.class);
        serve((request, response) -> request.getRequestDispatcher("/view").forward(request, response),
                denying(DispatcherType.FORWARD));
        for (String target : List.of("/?status=401", "/?status=403")) {
            assertStored(Integer.parseInt(target.substring(9)), "", post(target));
        }
    }

    @Test
    void aStatusThatIsSetWhileTheHandlerRunsLeavesDoubt() throws Exception {
        var running = new CompletableFuture<AsyncContext>();
        serve((request, response) -> running.complete(request.startAsync()), (request, response, chain) -> {
            chain.doFilter(request, response);
            ((HttpServletResponse) response).setStatus(429);
            running.join().complete();
        });
        assertInDoubt(429);
    }

    @Test
    void oneStepDoesNotVouchForAnother() throws Exception {
        serve((request, response) -> {
            var refused = new NothingHappenedException("no fee");
            if (request.getRequestURI().equals("/suppressed")) {
                refused.addSuppressed(new TimeoutException());
            }
            throw request.getRequestURI().equals("/future") ? new CompletionException(refused) : refused;
        });
        for (String path : List.of("/suppressed", "/future", "/alone")) {
            post(path);
            assertEquals(path.equals("/alone") ? "open" : "in_doubt", state(path), path);
        }
    }
}
