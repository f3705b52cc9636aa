package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.Key;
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

/** Work that goes on after the client has its status: streams, and webhooks that answer first. */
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
    void aStreamThatAHangUpCancelsIsInDoubtWithStrict() throws Exception {
        options.strict(true).route("/lax", route -> route.strict(false));
        serve((request, response) -> {
            request.startAsync().setTimeout(0);
            response.setContentType("text/event-stream");
            for (int i = 0; i < 64; i++) { // More than the sockets hold.
                response.getOutputStream().write(new byte[1 << 20]);
            }
        });
        for (String path : List.of("/strict", "/lax")) {
            var request = app.request(path).header("Idempotency-Key", path).POST(BodyPublishers.noBody()).build();
            App.HTTP.send(request, BodyHandlers.ofInputStream()).body().close();
        }
        assertEquals(List.of("in_doubt", "completed"), List.of(state("/strict"), state("/lax")));
    }

    @Test
    void aWebhookThatFailsAfterItsAnswerRunsAgain() throws Exception {
        var answered = new Semaphore(0);
        options.operation("hook").webhook(Webhook.STRIPE, OnFailure.RETRY);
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
            var request = app.request(target).header("Content-Type", "application/json");
            assertEquals(200, send(request.POST(BodyPublishers.ofString("{\"id\": \"e\"}"))).statusCode());
            answered.release();
            var record = client.call(Verb.GET, "hook", Key.of("e"), Map.of("wait_ms", 30_000));
            assertEquals(target.equals("/") ? "completed" : "open", record.text("state").orElseThrow());
        }
    }
}
