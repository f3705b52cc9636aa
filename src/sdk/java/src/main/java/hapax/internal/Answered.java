package hapax.internal;

import hapax.Reply;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.http.HttpResponse;
import java.util.Map;

/**
 * A node's answer to one try of a call.
 *
 * @param leader the node that it names as the leader, or empty
 */
record Answered(int status, Reply reply, String leader) {
    static final String WRONG_PORT = "is this the port of the HTTP API (7431 by default)?";

    static Answered of(HttpResponse<String> response) throws IOException {
        int status = response.statusCode();
        try {
            return of(status, Json.object(Json.parse(response.body())), response);
        } catch (IllegalArgumentException e) {
            String text = "status " + status + ", and not from a node";
            boolean isProxyWithoutNodes = status >= 502 && status <= 504;
            throw isProxyWithoutNodes ? new IOException(text, e) : new ProtocolException(text + ": " + WRONG_PORT);
        }
    }

    static Answered of(int status, Map<String, Object> members, HttpResponse<String> response) {
        Check.that(members.get("reply") instanceof String, "it has no reply");
        return new Answered(status, new Reply(members), response.headers().firstValue(Hints.HEADER).orElse(""));
    }
}
