package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.Reply;
import java.util.Map;
import java.util.Optional;

/**
 * The end of a step has the members of {@code ended} in the HTTP API. The node, the row of a transaction and every attempt get this
 * one form, so the attempt that ran a step gets the same value as those that replay it.
 */
public final class Ends {
    private Ends() {}

    public static Reply nothingHappened(String why) {
        return new Reply(Map.of("nothing_happened", Text.clip(why, Lease.REASON_BYTES_MAX)));
    }

    /** Why nothing happened, if that is the end. */
    public static Optional<String> failure(Reply end) {
        return end.text("nothing_happened");
    }

    public static boolean isOmitted(Reply end) {
        return end.object("result_omitted").isPresent();
    }

    /** The outcome of an end that has one. A verdict without a result gives the JSON null. */
    public static Result result(Reply end, Long retentionMs) {
        String outcome = end.text("outcome").orElseThrow();
        String encoding = end.text("result_encoding").orElse("json");
        if (isOmitted(end)) {
            return new Result(outcome, null, false, retentionMs);
        } else if (encoding.equals("json")) {
            return new Result(outcome, Json.write(end.members().get("result")).getBytes(UTF_8), true, retentionMs);
        }

        byte[] bytes = end.bytes("result").orElse(new byte[0]);
        if (bytes.length == 0 && encoding.equals("utf-8")) {
            return new Result(outcome, "null".getBytes(UTF_8), true, retentionMs);
        }
        boolean isJson = end.object("metadata").flatMap(it -> it.text("content_type")).orElse("").contains("json");
        return new Result(outcome, bytes, isJson, retentionMs);
    }
}
