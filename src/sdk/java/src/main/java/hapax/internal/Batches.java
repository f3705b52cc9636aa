package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Sends the calls of a busy client to one node through {@code /v1/batch}.
 *
 * <p>Each call gets the reply that it would get alone, or the failure of the request, or goes alone after all. Each caller waits by
 * itself, so none depends on the deadline of another.
 */
final class Batches {
    /** The requests that may be under way before further calls share one. */
    static final int ALONE_MAX = 4;
    /** A call with so little time, such as a filter's, does not risk a slow batch. */
    static final long ALONE_TIMEOUT_MAX_MS = 2000;

    /** For how long a call waits for one of those requests to end. */
    private static final long GATHER_MAX_MS = 1;
    private static final int CALL_BYTES_MAX = 16 << 10;
    private static final int BATCH_BYTES_MAX = 512 << 10;
    private static final int BATCH_CALLS_MAX = 256;

    private static final class Batch {
        final List<Call> calls = new ArrayList<>();
        /** By call; empty if the batch had no effect, and each must go alone. */
        final CompletableFuture<List<Answered>> answers = new CompletableFuture<>();
        int bytes;
        long until = Long.MIN_VALUE;
        Future<?> timer;
    }

    private final Transport transport;
    private final URI node;
    private int underWay; // Guarded by this, as is the batch that gathers.
    private Batch gathering;

    Batches(Transport transport, URI node) {
        this.transport = transport;
        this.node = node;
    }

    Answered sendAlone(Call call, long timeoutMs) throws IOException, InterruptedException {
        return Answered.of(transport.send(node, call, timeoutMs));
    }

    /** The first try of a call. A batch is as slow as its slowest call, so half of the time is kept for a try alone. */
    Answered send(Call call, long timeoutMs) throws IOException, InterruptedException {
        if (!mayShare(call)) {
            return sendAlone(call, timeoutMs);
        }

        long begun = Clock.now();
        Batch batch;
        int index;
        synchronized (this) {
            index = gathering == null ? 0 : gathering.calls.size();
            batch = join(call, begun + timeoutMs / 2);
        }
        if (batch == null) {
            try {
                return sendAlone(call, timeoutMs);
            } finally {
                requestEnded();
            }
        }

        List<Answered> answers = await(batch, timeoutMs / 2);
        boolean isLeftOut = answers.isEmpty() || answers.get(index).reply().is("too_large");
        return isLeftOut ? sendAlone(call, Math.max(begun + timeoutMs - Clock.now(), 1)) : answers.get(index);
    }

    /** A trace, like the application's HTTP client, belongs to one caller. A renewal has no time for a second try. */
    private boolean mayShare(Call call) {
        return call.body() != null && call.body().length <= CALL_BYTES_MAX && call.holdMs() == 0 && call.traceparent() == null
                && !call.isOfMiddleware() && !transport.isLent() && !call.path().equals("/v1/renew");
    }

    /** Adds a call to the next batch. Returns null if it goes alone, and then counts it as under way. */
    private Batch join(Call call, long until) {
        if (gathering == null && underWay < ALONE_MAX) {
            underWay++;
            return null;
        }

        Batch batch = gathering == null ? new Batch() : gathering;
        if (gathering == null) {
            batch.timer = Background.after(GATHER_MAX_MS, () -> sendIfGathering(batch));
            gathering = batch;
        }
        batch.calls.add(call);
        batch.bytes += call.body().length;
        batch.until = Math.max(batch.until, until);
        if (batch.calls.size() == BATCH_CALLS_MAX || batch.bytes >= BATCH_BYTES_MAX) {
            sendIfGathering(batch);
        }
        return batch;
    }

    private synchronized void requestEnded() {
        underWay--;
        if (gathering != null) {
            sendIfGathering(gathering);
        }
    }

    private synchronized void sendIfGathering(Batch batch) {
        if (gathering != batch) {
            return;
        }
        gathering = null;
        batch.timer.cancel(false);
        Background.run(() -> exchange(batch));
        underWay++;
    }

    private void exchange(Batch batch) {
        try {
            var whole = new Call("/v1/batch", body(batch.calls), null, 0);
            HttpResponse<String> response = transport.send(node, whole, Math.max(batch.until - Clock.now(), 1));
            batch.answers.complete(answers(response, batch.calls.size()));
        } catch (IOException | InterruptedException | RuntimeException e) {
            batch.answers.completeExceptionally(e);
        } finally {
            requestEnded();
        }
    }

    private static byte[] body(List<Call> calls) {
        var body = new ByteArrayOutputStream();
        String before = "{\"calls\":[";
        for (Call call : calls) {
            body.writeBytes((before + "{\"verb\":\"" + call.path().substring("/v1/".length()) + "\",").getBytes(UTF_8));
            body.write(call.body(), 1, call.body().length - 1);
            before = ",";
        }
        body.writeBytes("]}".getBytes(UTF_8));
        return body.toByteArray();
    }

    private static List<Answered> answers(HttpResponse<String> response, int count) throws IOException {
        if (response.statusCode() >= 400 && response.statusCode() < 500) {
            return List.of();
        } else if (response.statusCode() != 200) {
            return Collections.nCopies(count, Answered.of(response));
        }

        if (!(Json.object(Json.parse(response.body())).get("answers") instanceof List<?> parts) || parts.size() != count) {
            throw new IOException("the answer to a batch is not from a node");
        }
        var answers = new ArrayList<Answered>(count);
        for (Object part : parts) {
            var members = new LinkedHashMap<>(Json.object(part));
            int status = ((Number) members.get("status")).intValue();
            if (status < 400) {
                members.remove("status"); // Alone, only a problem has it.
            }
            answers.add(Answered.of(status, members, response));
        }
        return answers;
    }

    private static List<Answered> await(Batch batch, long timeoutMs) throws IOException, InterruptedException {
        try {
            return batch.answers.get(timeoutMs, TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            throw new HttpTimeoutException("its batch was not answered in time");
        } catch (ExecutionException e) {
            throw e.getCause() instanceof IOException failure ? failure : new IOException("its batch failed", e.getCause());
        }
    }
}
