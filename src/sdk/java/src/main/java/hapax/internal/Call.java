package hapax.internal;

/**
 * A request to the cluster. Every try sends the same bytes, which does no second harm.
 *
 * @param body null for a GET
 * @param traceparent null without a trace
 * @param holdMs how long a node may hold the call while another caller runs
 * @param needsMarks whether the error {@code version} is an answer, since the call has no use for a later upgrade
 */
public record Call(String path, byte[] body, String traceparent, long holdMs, boolean needsMarks) {
    public Call(String path, byte[] body, String traceparent, long holdMs) {
        this(path, body, traceparent, holdMs, false);
    }

    Call needingMarks() {
        return new Call(path, body, traceparent, holdMs, true);
    }

    boolean isOfMiddleware() {
        return path.startsWith("/v1/http/");
    }
}
