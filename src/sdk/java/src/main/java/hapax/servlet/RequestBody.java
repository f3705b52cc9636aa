package hapax.servlet;

import hapax.internal.Log;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletInputStream;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;

/**
 * The body of a request. One that an earlier filter has read must not count as empty: all requests would then be the same.
 *
 * @param bytes cut off soon after the limit
 * @param isRebuilt whether the bytes were made from the parameters or parts that the request already had
 */
record RequestBody(byte[] bytes, boolean isRebuilt) {
    /** The largest body that a node gets. */
    static final int SENT_BYTES_MAX = 1 << 20;

    private static final int DISCARDED_BYTES_MAX = 16 << 20;

    static RequestBody read(HttpServletRequest request, int limit) throws IOException {
        try {
            ServletInputStream in = request.getInputStream();
            long length = request.getContentLengthLong();
            boolean isStreamed = length < 0 && (request.getHeader("transfer-encoding") != null
                    || (!request.getProtocol().startsWith("HTTP/1") && request.getContentType() != null));
            boolean wasFinished = isStreamed && in.isFinished();
            var body = new RequestBody(in.readNBytes(limit + 1), false);
            if (body.bytes.length > limit) {
                in.skip(DISCARDED_BYTES_MAX); // A client that is still sending would not get the refusal.
            } else if (body.bytes.length == 0 && (length > 0 || wasFinished || (isStreamed && Multipart.isMultipart(request)))) {
                return rebuild(request, limit);
            } else if (body.bytes.length < length && request.getHeader("content-encoding") == null) {
                throw consumed(null);
            }
            return body;
        } catch (IllegalStateException | ServletException e) {
            throw consumed(e);
        }
    }

    /** One call of {@code getParameter}, as by a CSRF filter, makes the container consume a form. */
    private static RequestBody rebuild(HttpServletRequest request, int limit) throws IOException, ServletException {
        byte[] bytes = {};
        if (Forms.isForm(request)) {
            bytes = Forms.write(Forms.beyondQuery(request), Forms.charset(request));
        } else if (Multipart.isMultipart(request)) {
            bytes = Multipart.rebuild(request, limit);
        }
        if (bytes.length == 0) {
            throw consumed(null);
        }
        return new RequestBody(bytes, true);
    }

    private static IOException consumed(Exception cause) {
        var failure = new IOException("an earlier filter has read the body: put IdempotencyFilter before it", cause);
        Log.error("a request is refused", failure);
        return failure;
    }
}
