package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.Key;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * What all calls about one record share.
 *
 * @param key null while a node has yet to find it in an HTTP request
 * @param traceparent null without a trace; an invalid one counts as none
 */
public record Address(String tenant, String operation, Key key, String traceparent) {
    private static final long WAIT_MAX_MS = 60_000;
    private static final Pattern CALLER_HASH = Pattern.compile("[0-9a-f]{64}");
    private static final Pattern TRACEPARENT =
            Pattern.compile("(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}");

    public Address {
        traceparent = validTrace(traceparent);
    }

    public static String validTrace(String text) {
        return text != null && TRACEPARENT.matcher(text).matches() ? text : null;
    }

    public boolean isSameRecord(Address other) {
        return tenant.equals(other.tenant) && operation.equals(other.operation) && Objects.equals(key, other.key);
    }

    public Address withKey(Key found) {
        return new Address(tenant, operation, found, traceparent);
    }

    public Call call(String verb, Map<String, ?> members) {
        var body = new HashMap<String, Object>(Map.of("tenant", tenant, "operation", operation));
        if (key != null) {
            key.text().ifPresentOrElse(text -> body.put("key", text),
                    () -> body.putAll(Map.of("key", Text.base64(key.bytes()), "key_encoding", "base64")));
        }
        body.putAll(members);
        long holdMs = members.get("wait_ms") instanceof Number wait ? Math.max(0, Math.min(wait.longValue(), WAIT_MAX_MS)) : 0;
        return new Call("/v1/" + verb, Json.write(body).getBytes(UTF_8), traceparent, holdMs);
    }

    /** For the log. The key is quoted, since a client chose it. A caller's hash is hidden: it may be of a password. */
    @Override
    public String toString() {
        String owner = CALLER_HASH.matcher(tenant).replaceAll("~hash");
        return operation + (key == null ? "" : " " + Json.write(key.toString())) + " of " + owner;
    }
}
