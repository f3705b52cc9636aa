package hapax.harness;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.servlet.IdempotencyFilter;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.OutputStream;
import java.lang.management.ManagementFactory;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Compares a request whose handler calls {@code execute} with one behind the filter, and measures what a request holds. */
public final class Bench {
    private static final Duration PHASE = Duration.ofSeconds(6);
    private static final int HELD_REQUESTS = 32;
    private static final byte[] SMALL = "{\"order\":\"o-1\",\"amount\":1234}".getBytes(UTF_8);
    private static final byte[] LARGE_BODY = new byte[512 << 10];
    private static final byte[] LARGE_ANSWER = new byte[128 << 10];

    private final HapaxClient client = HapaxClient.builder().tenant("java-" + UUID.randomUUID()).build();
    private volatile CountDownLatch arrived;
    private volatile CountDownLatch measured;

    private Bench() {}

    public static void main(String[] args) throws Exception {
        new Bench().run();
    }

    private void run() throws Exception {
        Filter filter = IdempotencyFilter.builder().client(client).oneCaller().exempt("/plain/{*rest}").build();
        try (var app = new App(0, App.DISPATCHES, this::handle, filter)) {
            medians(app); // Warms up.
            double[] ms = medians(app);
            heapWhileHolding(app, "/hold"); // Fills the pools of Tomcat and the clients.
            long held = (heapWhileHolding(app, "/hold") - heapWhileHolding(app, "/plain/hold")) / HELD_REQUESTS;
            System.out.printf(Locale.ROOT, "servlet: execute %.3f ms, middleware %.3f ms, adds %.3f ms; "
                    + "holds %d KiB for a body of %d KiB and an answer of %d KiB%n",
                    ms[0], ms[1], ms[1] - ms[0], held >> 10, LARGE_BODY.length >> 10, LARGE_ANSWER.length >> 10);
        }
    }

    private void handle(HttpServletRequest request, HttpServletResponse response) throws Exception {
        request.getInputStream().transferTo(OutputStream.nullOutputStream());
        if (request.getRequestURI().endsWith("/hold")) {
            response.getOutputStream().write(LARGE_ANSWER);
            arrived.countDown();
            measured.await();
            return;
        }
        if (request.getRequestURI().equals("/plain/execute")) {
            client.once("bench", request.getHeader("Idempotency-Key"), SMALL, byte[].class).execute(execution -> SMALL);
        }
        response.getOutputStream().write(SMALL);
    }

    private static double[] medians(App app) throws Exception {
        var execute = new ArrayList<Long>();
        var filter = new ArrayList<Long>();
        for (long until = System.nanoTime() + PHASE.toNanos(); System.nanoTime() < until;) {
            execute.add(time(post(app, "/plain/execute", SMALL)));
            filter.add(time(post(app, "/filter", SMALL)));
        }
        return Stream.of(execute, filter).mapToDouble(it -> it.stream().sorted().toList().get(it.size() / 2) / 1e6).toArray();
    }

    private static long time(HttpRequest request) throws Exception {
        long start = System.nanoTime();
        assertEquals(200, App.HTTP.send(request, BodyHandlers.discarding()).statusCode());
        return System.nanoTime() - start;
    }

    private long heapWhileHolding(App app, String path) throws InterruptedException {
        measured = new CountDownLatch(1);
        var responses = new ArrayList<CompletableFuture<?>>();
        for (int i = 0; i < HELD_REQUESTS; i++) {
            arrived = new CountDownLatch(1);
            responses.add(App.HTTP.sendAsync(post(app, path, LARGE_BODY), BodyHandlers.discarding()));
            assertTrue(arrived.await(10, TimeUnit.SECONDS));
        }
        System.gc();
        long used = ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
        measured.countDown();
        responses.forEach(CompletableFuture::join);
        return used;
    }

    private static HttpRequest post(App app, String path, byte[] body) {
        return app.request(path).header("Idempotency-Key", UUID.randomUUID().toString()).header("Content-Type", "application/json")
                .POST(BodyPublishers.ofByteArray(body)).build();
    }
}
