package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.Answer;
import hapax.Reply;
import hapax.internal.Json;
import hapax.internal.Log;
import hapax.internal.Replies;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/** The problem documents that the filter sends without asking a node, and the application's format of any refusal. */
final class Refusals {
    static final Answer NO_CALLER = invalid("caller", "caller is unknown");
    static final Answer UNSTABLE_CALLER =
            invalid("caller", "caller can change between tries: the service must name its client by an id");
    static final Answer UNPROTECTABLE = invalid("key", "key is not supported for this kind of request, such as gRPC");
    static final Answer TOO_LARGE = tooLarge(RequestBody.SENT_BYTES_MAX);
    static final Answer UNVERIFIED = invalid("signature", "signature is not valid");
    static final Answer UNREADABLE = problem(400, "invalid", "the request body could not be read completely", Map.of());
    static final Answer UNAVAILABLE = notClaimed("unavailable").withHeader("retry-after", "1");

    private static final long VERDICT_MS = 60_000; // An operator takes longer than a worker.

    private Refusals() {}

    /** For a request whose flow has not ended. The cause is for the service, not for its clients. */
    static Answer ofFlow(Reply reply) {
        if (reply.is("mismatch")) {
            return problem(422, "mismatch", "this key was used for a different request", Map.of());
        } else if (!Replies.stopsFlow(reply)) {
            return UNAVAILABLE;
        }
        long afterMs = reply.is("in_flight") ? reply.number("retry_after_ms").orElse(0L) : VERDICT_MS;
        return withRetryAfter(problem(409, reply.name(), "the request has begun, and has not ended yet", Map.of()), afterMs);
    }

    /** In whole seconds, at least one. */
    static Answer withRetryAfter(Answer refusal, long afterMs) {
        return refusal.withHeader("retry-after", Long.toString(Math.max(Math.ceilDiv(afterMs, 1000), 1)));
    }

    static Answer noKey(String field) {
        return invalid(field, field + " is missing");
    }

    static Answer tooLarge(int limit) {
        String size = limit % (1 << 20) == 0 ? (limit >> 20) + " MiB" : limit + " bytes";
        return problem(413, "too_large", "the request body exceeds " + size + " and cannot be protected", Map.of());
    }

    /** A refusal as {@code format}, which may be null, wants it. A replay stays as it is. */
    static Answer formatted(Answer answer, Function<Reply, Answer> format) {
        if (format == null || answer.status() < 400 || has(answer, "idempotent-replayed")) {
            return answer;
        }
        try {
            Answer own = format.apply(new Reply(Json.object(Json.parse(new String(answer.body(), UTF_8)))));
            var kept = answer.headers().stream().filter(it -> !it.name().equals("content-type") && !has(own, it.name()));
            // A client must not take a refusal for a success.
            Answer merged = Answer.of(own.status() >= 400 ? own.status() : answer.status(), own.body());
            for (Answer.Header header : Stream.concat(kept, own.headers().stream()).toList()) {
                merged = merged.withHeader(header.name(), header.value());
            }
            return merged;
        } catch (RuntimeException e) {
            Log.error("the function refusal failed, and the client gets the problem document", e);
            return answer;
        }
    }

    private static boolean has(Answer answer, String header) {
        return answer.headers().stream().anyMatch(it -> it.name().equals(header));
    }

    static Answer notClaimed(String reply) {
        return problem(503, reply, "the key could not be claimed", Map.of());
    }

    private static Answer invalid(String field, String detail) {
        return problem(400, "invalid", "the request cannot be protected", Map.of("field", field, "detail", detail));
    }

    private static Answer problem(int status, String reply, String title, Map<String, String> more) {
        var error = new TreeMap<>(Map.of("type", status < 500 ? "invalid_request_error" : "api_error", "code", reply,
                "message", more.isEmpty() ? title : title + ": " + more.get("detail")));
        var body = new TreeMap<String, Object>(more);
        body.putAll(Map.of("type", "/hapax/problems/" + reply, "title", title, "status", status, "reply", reply, "definite", true,
                "error", error));
        return Answer.of(status, Json.write(body).getBytes(UTF_8)).withHeader("content-type", "application/problem+json");
    }
}
