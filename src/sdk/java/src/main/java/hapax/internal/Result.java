package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.Reply;
import java.lang.reflect.Type;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;

/**
 * A result as it is stored. One that is too large or has no form is omitted, never emptied.
 *
 * @param bytes null if it has no form
 * @param retentionMs null for the policy's
 */
public record Result(String outcome, byte[] bytes, boolean isJson, Long retentionMs) implements Ending {
    private static final Set<String> EMPTY_JSON = Set.of("null", "false", "\"\"", "[]", "{}");

    /** Throws only if the value is lazy. */
    public static Result encode(Core core, Address address, String outcome, Object value, Type type, Long retentionMs) {
        if (value instanceof byte[] raw) {
            return new Result(outcome, raw.clone(), false, retentionMs);
        }
        try {
            return new Result(outcome, Json.write(core.tree(value, type)).getBytes(UTF_8), true, retentionMs);
        } catch (Lazy.UnfinishedException e) {
            throw e;
        } catch (RuntimeException | StackOverflowError e) {
            Log.error("the result of " + address + " cannot be encoded, so retries get none", e);
            return new Result(outcome, null, false, retentionMs);
        }
    }

    /** Whether it is what a search returns that has found nothing. */
    boolean isEmpty() {
        return bytes != null && (isJson ? EMPTY_JSON.contains(new String(bytes, UTF_8)) : bytes.length == 0);
    }

    /** As the end of a step: see {@link Ends}. */
    public Reply asEnd() {
        var members = new HashMap<String, Object>(Map.of("outcome", outcome, "metadata", Map.of()));
        members.putAll(fits() ? kept() : omitted());
        return new Reply(members);
    }

    @Override
    public Reply deliver(Function<Map<String, Object>, Reply> send) {
        if (fits()) {
            Reply reply = send.apply(with(kept()));
            if (!reply.is("too_large")) { // The policy may keep less.
                return reply;
            }
        }
        return send.apply(with(omitted()));
    }

    private boolean fits() {
        return bytes != null && bytes.length <= RESULT_BYTES_MAX;
    }

    private Map<String, ?> kept() {
        return isJson
                ? Map.of("result", new String(bytes, UTF_8), "result_encoding", "utf-8",
                        "metadata", Map.of("content_type", "application/json"))
                : Map.of("result", Text.base64(bytes), "result_encoding", "base64");
    }

    private Map<String, ?> omitted() {
        byte[] omitted = requireNonNullElse(bytes, new byte[0]);
        return Map.of("result_omitted", Map.of("length", omitted.length, "sha256", Text.sha256(omitted)));
    }

    private Map<String, Object> with(Map<String, ?> content) {
        var members = new HashMap<String, Object>(content);
        members.put("outcome", outcome);
        members.put("retention_ms", retentionMs);
        return members;
    }
}
