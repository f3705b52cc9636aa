package hapax.internal;

import hapax.Codec;
import hapax.Reply;
import java.io.IOException;
import java.lang.reflect.Type;
import java.util.Collections;
import java.util.Map;
import java.util.function.Supplier;

/** What a client shares with its views for other tenants, and with filters. */
public record Core(Cluster cluster, Obligations obligations, Marks marks, Codec codec, Supplier<String> traceSource,
        long timeoutMs) {
    public Core withTimeout(long otherMs) {
        return new Core(cluster, obligations, marks, codec, traceSource, otherMs);
    }

    public Reply send(Call call) {
        return cluster.send(call, timeoutMs);
    }

    /** The current trace, or null. Tracing never fails a call. */
    public String traceparent() {
        try {
            return Address.validTrace(traceSource.get());
        } catch (RuntimeException e) {
            Log.error("the supplier of traceparent failed, and the call has no trace", e);
            return null;
        }
    }

    /** The member of a claim that stands for this request. */
    public Map<String, Object> request(Object request) {
        if (request instanceof byte[] bytes) {
            return Map.of("fingerprint", Text.sha256(bytes));
        }
        try {
            return Collections.singletonMap("request", Json.parse(codec.encodeRequest(request)));
        } catch (IOException | RuntimeException e) {
            throw new IllegalArgumentException("the request cannot be compared: " + e.getMessage(), e);
        }
    }

    /** The JSON tree of a result or a checkpoint. */
    public Object tree(Object value) {
        return tree(value, Object.class);
    }

    /** The same, for a value that will be read as this type. */
    public Object tree(Object value, Type declared) {
        Lazy.requireFinished(value);
        try {
            return Json.parse(codec instanceof StandardCodec standard ? standard.encode(value, declared) : codec.encode(value));
        } catch (IOException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }
}
