package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import feign.FeignException;
import hapax.Answer;
import hapax.Execution;
import hapax.HapaxException;
import hapax.Verb;
import hapax.harness.App;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.springframework.http.HttpStatusCode;
import org.springframework.web.ErrorResponseException;

class ResponseTest extends InTomcat {
    private static final String HANDLED = "org.springframework.web.servlet.DispatcherServlet.EXCEPTION";

    private static final class Foreign extends FeignException {
        private static final long serialVersionUID = 1;

        Foreign() {
            super(402, "from another service");
        }
    }

    @Test
    void aWriterKeepsTheCharsetThatItBeganWith() throws Exception {
        serve((request, response) -> {
            response.getWriter().print("dropped");
            response.reset();
            response.setLocale(Locale.GERMANY);
            response.setCharacterEncoding("UTF-8");
            "😀ä".chars().forEach(response.getWriter()::write);
            response.setContentType("text/plain;charset=ISO-8859-1");
        });
        assertStored(200, "😀ä", post("/"));
    }

    @Test
    void aHangUpDuringAStreamDoesNotStopTheHandler() throws Exception {
        var finished = new CountDownLatch(1);
        serve((request, response) -> {
            for (int i = 0; i < 64; i++) { // More than the sockets hold.
                response.getOutputStream().write(new byte[1 << 20]);
            }
            finished.countDown();
        });
        var request = app.request("/").header("Idempotency-Key", "k").POST(BodyPublishers.noBody()).build();
        App.HTTP.send(request, BodyHandlers.ofInputStream()).body().close();
        assertTrue(finished.await(30, TimeUnit.SECONDS));
    }

    @Test
    void aRedirectIsStored() throws Exception {
        serve((request, response) -> {
            response.getWriter().print("before");
            response.sendRedirect("/receipts/7");
            response.getWriter().print("after");
        });
        assertEquals(Optional.of("/receipts/7"), assertStored(302, "", post("/")).headers().firstValue("Location"));
    }

    @Test
    void sendErrorGivesTheErrorPageAndStoresTheStatus() throws Exception {
        serve((request, response) -> response.sendError(402, "declined"));
        assertTrue(post("/").body().contains("declined"));
        assertStored(402, "", post("/"));
    }

    @Test
    void aForwardRunsUnderTheSameClaim() throws Exception {
        dispatches = EnumSet.allOf(DispatcherType.class);
        serve((request, response) -> {
            response.getWriter().print(request.getParameter("a") + request.getParameter("b"));
            if (request.getDispatcherType() == DispatcherType.REQUEST) {
                request.getRequestDispatcher("/view?b=2").forward(request, response);
            }
        });
        assertStored(200, "12", post("/", FORM, "a=1"));
    }

    @Test
    void aReplayHasTheCorsHeadersOfItsOwnRequest() throws Exception {
        var requests = new AtomicInteger();
        serve((request, response) -> response.setStatus(201), (request, response, chain) -> {
            ((HttpServletResponse) response).setIntHeader("Access-Control-Allow-Origin", requests.incrementAndGet());
            chain.doFilter(request, response);
        });
        assertEquals(List.of("2"), assertStored(201, "", post("/")).headers().allValues("Access-Control-Allow-Origin"));
    }

    @Test
    void anErrorLeavesDoubtThatReconcileResolves() throws Exception {
        serve((request, response) -> {
            response.flushBuffer();
            throw new NoClassDefFoundError();
        });
        assertEquals(500, post("/").statusCode());
        assertEquals(1, client.reconcile("http", Duration.ZERO, doubt -> Optional.of(Answer.json(201, "7"))).completed());
        assertStored(201, "7", post("/"));
    }

    @Test
    void anExceptionThatSpringHandledIsNoticed() throws Exception {
        options.retryable(TimeoutException.class);
        serve((request, response) -> {
            response.setStatus(Integer.parseInt(request.getRequestURI().substring(1)));
            response.setHeader("Hapax-Outcome", request.getParameter("outcome"));
            response.getWriter().print("sorry");
            request.setAttribute(HANDLED, switch (String.valueOf(request.getQueryString())) {
                case "retryable", "outcome=success" -> new TimeoutException();
                case "deliberate" -> new ErrorResponseException(HttpStatusCode.valueOf(response.getStatus()));
                case "foreign" -> new Foreign();
                case "declined" -> new IllegalStateException();
                default -> new IOException();
            });
            request.removeAttribute(HANDLED);
        });
        var states = Map.of("/500", "in_doubt", "/503", "in_doubt", "/200", "in_doubt", "/402?declined", "completed",
                "/500?retryable", "open", "/202?outcome=success", "completed", "/503?deliberate", "in_doubt",
                "/303?deliberate", "completed", "/429?foreign", "in_doubt", "/402?foreign", "completed");
        for (String target : states.keySet()) {
            assertEquals(Integer.parseInt(target.substring(1, 4)), post(target).statusCode());
            assertEquals(states.get(target), state(target), target);
        }
    }

    @Test
    void anyExceptionDuringTheResponseLeavesDoubt() throws Exception {
        options.retryable(TimeoutException.class);
        serve((request, response) -> {
            response.getWriter().print("receipt");
            switch (request.getRequestURI()) {
                case "/reset" -> response.reset();
                case "/status" -> response.setStatus(429);
                default -> throw new TimeoutException();
            }
            request.setAttribute(HANDLED, new TimeoutException());
        });
        for (String path : List.of("/thrown", "/reset", "/status")) {
            post(path);
            assertEquals("in_doubt", state(path), path);
        }
    }

    @Test
    void aBodyMustHaveItsContentLength() throws Exception {
        serve((request, response) -> {
            response.setHeader("Connection", "close");
            switch (request.getRequestURI()) {
                case "/short" -> response.setContentLength(9);
                case "/long" -> response.addIntHeader("content-length", 2);
                default -> response.setHeader("Content-Length", "4");
            }
            response.getWriter().print("1234");
        });
        assertThrows(IOException.class, () -> post("/short"));
        post("/long");
        assertEquals(List.of("in_doubt", "in_doubt"), List.of(state("/short"), state("/long")));
        assertStored(200, "1234", post("/exact"));
    }

    @Test
    void aHandlerThatGivesUpOnALostLeaseLeavesDoubt() throws Exception {
        serve((request, response) -> {
            Execution execution = IdempotencyFilter.execution(request).orElseThrow();
            client.call(Verb.RELEASE, "http", execution.key(), Map.of("token", execution.token(), "unknown", true));
            assertThrows(HapaxException.class, () -> execution.checkpoint(1));
        });
        var response = post("/");
        assertEquals(List.of(500, "", "in_doubt"), List.of(response.statusCode(), response.body(), state("/")));
    }
}
