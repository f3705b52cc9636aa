package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import jakarta.servlet.DispatcherType;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

/** The filter holds the bytes, but to the handler a response is committed when the container's would be. */
class CommitTest extends InTomcat {
    private static final String LARGE = "x".repeat(20_000);

    private static void commit(String how, HttpServletResponse response) throws IOException {
        response.setStatus(201);
        response.setContentLength(how.equals("/length") ? 4 : -1);
        response.getWriter().print(how.equals("/large") ? LARGE : "paid");
        if (how.equals("/buffer")) {
            response.flushBuffer();
        } else if (how.equals("/writer")) {
            response.getWriter().flush();
        }
    }

    @Test
    void aCommittedResponseKeepsItsStatusAndHeaders() throws Exception {
        serve((request, response) -> {
            commit(request.getRequestURI(), response);
            if (!response.isCommitted()) {
                response.sendError(404);
            }
            response.setStatus(429);
            response.setHeader("Location", "/late");
            response.setContentType("late/type");
            response.setContentLength(1);
            assertThrows(IllegalStateException.class, response::reset);
            assertThrows(IllegalStateException.class, () -> response.sendError(404));
            assertThrows(IllegalStateException.class, () -> response.sendRedirect("/late"));
        });
        for (String how : List.of("/buffer", "/writer", "/length", "/large")) {
            var retry = assertStored(201, how.equals("/large") ? LARGE : "paid", post(how));
            assertEquals(Optional.empty(), retry.headers().firstValue("Location"));
            assertEquals(Optional.empty(), retry.headers().firstValue("Content-Type"));
        }
    }

    @Test
    void aResponseThatHadBegunNeverReleases() throws Exception {
        serve((request, response) -> {
            commit(request.getRequestURI(), response);
            switch (request.getRequestURI()) {
                case "/error" -> response.sendError(404);
                case "/status" -> response.setStatus(409);
                default -> response.setHeader("Hapax-Outcome", "release");
            }
        });
        for (String path : List.of("/error", "/status", "/buffer")) {
            post(path);
            assertEquals("in_doubt", state(path), path);
        }
    }

    @Test
    void aCommittedSuccessThatThenFailsIsNotSent() throws Exception {
        serve((request, response) -> {
            commit("/buffer", response);
            response.setStatus(409);
            request.setAttribute("org.springframework.boot.webmvc.error.DefaultErrorAttributes.ERROR", new IOException());
        });
        assertEquals(500, post("/").statusCode());
        assertEquals("in_doubt", state("/"));
    }

    @Test
    void aForwardIsSentAndStoredAsItWasWritten() throws Exception {
        serve((request, response) -> {
            if (request.getDispatcherType() == DispatcherType.REQUEST) {
                request.getServletContext().getRequestDispatcher("/view").forward(request, response);
            } else {
                response.setContentType("application/json");
                response.getOutputStream().write("\"ä\"".getBytes(UTF_8));
            }
        });
        assertStored(200, "\"ä\"", post("/closed"));
        app.suspendAfterForward();
        assertStored(200, "\"ä\"", post("/suspended"));
    }

    @Test
    void aForwardThatCannotBeSentFailsAndNamesTheSetting() throws Exception {
        var container = new AtomicReference<ServletResponse>();
        serve((request, response) -> {
            if (request.getDispatcherType() == DispatcherType.FORWARD) {
                response.getWriter().print("receipt");
                return;
            }
            request.getRequestDispatcher("/view").forward(request, new HttpServletResponseWrapper(response) {
                @Override
                public ServletResponse getResponse() {
                    return container.get();
                }
            });
        }, (request, response, chain) -> {
            container.set(response);
            chain.doFilter(request, response);
        });
        app.suspendAfterForward();
        assertTrue(post("/").body().contains("suspendWrappedResponseAfterForward"));
        assertEquals("completed", state("/"));
    }
}
