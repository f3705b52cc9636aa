package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Key;
import hapax.Row;
import hapax.Verb;
import hapax.harness.App;
import jakarta.servlet.AsyncContext;
import java.io.IOException;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

/** Work that goes on after the client has its status: streams, and handlers that answer first. */
class AfterTheAnswerTest extends InTomcat {
    @Test
    void aStreamThatFailsLeavesDoubt() throws Exception {
        serve((request, response) -> {
            response.setContentType("text/event-stream");
            response.setContentLength(request.getRequestURI().equals("/short") ? 99 : -1);
            response.setHeader("Connection", "close");
            response.getWriter().print("data: start\n\n");
            response.flushBuffer();
            if (request.getRequestURI().equals("/handled")) {
                request.setAttribute("org.springframework.web.servlet.DispatcherServlet.EXCEPTION", new IOException());
            }
        });
        post("/handled");
        assertThrows(IOException.class, () -> post("/short"));
        assertEquals(List.of("in_doubt", "in_doubt"), List.of(state("/handled"), state("/short")));
    }

    @Test
    void aStreamThatAHangUpCancelsIsInDoubt() throws Exception {
        serve((request, response) -> {
            request.startAsync().setTimeout(0);
            response.setContentType("text/event-stream");
            for (int i = 0; i < 64; i++) { // More than the sockets hold.
                response.getOutputStream().write(new byte[1 << 20]);
            }
        });
        var request = app.request("/").header("Idempotency-Key", "k").POST(BodyPublishers.noBody()).build();
        App.HTTP.send(request, BodyHandlers.ofInputStream()).body().close();
        assertEquals("in_doubt", state("k"));
    }

    @Test
    void aWebhookThatFailsAfterItsAnswerLeavesDoubt() throws Exception {
        var answered = new Semaphore(0);
        options.operation("hook").webhook(Webhook.STRIPE, OnFailure.RETRY).verifiedByProxy(true);
        serve((request, response) -> {
            boolean fails = request.getQueryString() != null;
            AsyncContext context = request.startAsync();
            context.start(() -> {
                context.complete();
                answered.acquireUninterruptibly();
                if (fails) {
                    throw new IllegalStateException("the work failed");
                }
            });
        });
        for (String target : List.of("/?fails", "/")) {
            String id = "e" + target.length();
            assertEquals(200, post(target, "application/json", "{\"id\": \"" + id + "\"}").statusCode());
            boolean isMarked = client.call(Verb.GET, "hook", Key.of(id), Map.of()).flag("marked");
            answered.release();
            assertTrue(isMarked, "a crash would free the key of an event that its sender does not deliver again");
            var record = client.call(Verb.GET, "hook", Key.of(id), Map.of("wait_ms", 30_000));
            assertEquals(target.equals("/") ? "completed" : "in_doubt", record.text("state").orElseThrow());
        }
    }

    @Test
    void soDoesOneWhoseErrorHandlerAnswers200() throws Exception {
        options.operation("hook").webhook(Webhook.STRIPE, OnFailure.RETRY).verify((request, body) -> true);
        serve((request, response) ->
                request.setAttribute("org.springframework.web.servlet.DispatcherServlet.EXCEPTION", new IOException()));
        assertEquals(200, post("/", "application/json", "{\"id\": \"e\"}").statusCode());
        assertEquals(List.of("in_doubt"), client.records(Map.of()).map(Row::state).toList());
    }

    @Test
    void aCommitThatFailsAfterTheResponseIsNoSuccess() throws Exception {
        serve((request, response) -> {
            AsyncContext context = request.startAsync();
            Runnable answerAndCommit = () -> {
                response.setStatus(201);
                context.complete();
                throw new IllegalStateException("the commit failed");
            };
            if (request.getRequestURI().equals("/task")) {
                context.start(answerAndCommit);
            } else {
                answerAndCommit.run();
            }
        });
        for (String path : List.of("/task", "/dispatch")) {
            var request = app.request(path).header("Idempotency-Key", path).POST(BodyPublishers.noBody()).build();
            App.HTTP.sendAsync(request, BodyHandlers.discarding()).exceptionally(brokenOff -> null).join();
            assertEquals("in_doubt", state(path), path);
        }
    }
}
