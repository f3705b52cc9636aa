package hapax.internal;

/**
 * A request to the cluster. Every try sends the same bytes, which does no second harm.
 *
 * @param body null for a GET
 * @param traceparent null without a trace
 * @param holdMs how long a node may hold the call while another caller runs
 */
public record Call(String path, byte[] body, String traceparent, long holdMs) {
    boolean isOfMiddleware() {
        return path.startsWith("/v1/http/");
    }
}
