package hapax.servlet;

import hapax.Answer;
import hapax.internal.HttpForm;
import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UnsupportedEncodingException;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The response that a protected handler sees. Status and headers go to the container, but nothing commits them before it opens.
 * To the handler it is committed whenever the container's own would be.
 */
final class BufferedResponse extends CommittingResponse {
    private static final List<String> FORWARDS = List.of("doForward", "forward"); // In Tomcat 10 and 11.

    private record ErrorPage(int status, String message) {}

    private final HttpServletResponse target;
    private final Exchange exchange;
    private final List<Answer.Header> earlierHeaders;
    private final ResponseBody body;
    private PrintWriter writer;
    private String writerCharset;
    private ErrorPage errorPage;
    private int ownStatus;
    private boolean hasStatus;
    private boolean wasRestarted;
    private boolean hadSuccess;
    private boolean isOfForward;
    private volatile List<Answer.Header> streamHeaders; // Null unless it is a stream.

    BufferedResponse(HttpServletResponse target, Exchange exchange) {
        super(target);
        this.target = target;
        this.exchange = exchange;
        earlierHeaders = Responses.headers(target);
        body = new ResponseBody(target, exchange);
        ownStatus = target.getStatus();
    }

    /** The member {@code http} of the call that ends the claim. */
    Map<String, Object> describe() {
        var headers = new ArrayList<>(isStream() ? streamHeaders : ownHeaders());
        outcomes().forEach(outcome -> headers.add(new Answer.Header(HttpForm.OUTCOME_HEADER, outcome)));
        boolean hasBody = !isStream() && !target.isCommitted(); // Otherwise something has written past this wrapper.
        return HttpForm.response(getStatus(), headers, hasBody ? body.bytes() : null);
    }

    /** Earlier filters set their headers again for each replay. */
    private List<Answer.Header> ownHeaders() {
        keepWriterCharset();
        var headers = new ArrayList<>(Responses.headers(target));
        earlierHeaders.forEach(headers::remove);
        if (getContentType() != null && errorPage == null) {
            headers.add(new Answer.Header("content-type", getContentType()));
        }
        if (language() != null && !containsHeader("content-language")) {
            headers.add(new Answer.Header("content-language", language().toLanguageTag()));
        }
        return headers;
    }

    /** The container does not know that a later change came too late. */
    private void keepWriterCharset() {
        if (writerCharset != null) {
            target.setCharacterEncoding(writerCharset);
        }
    }

    boolean hasBegun() {
        return wasRestarted || body.hasBegun();
    }

    /** Whether a body had begun, and something then tried to drop it or to give it another status, as an error handler does. */
    boolean wasRestarted() {
        return wasRestarted;
    }

    /** Whether an error has taken the place of a success that had its status and a body. */
    boolean replacesSuccess() {
        return hadSuccess && getStatus() >= 400;
    }

    boolean isUntouched() {
        return !hasStatus && !hasBegun();
    }

    /** Whether the status was set past this wrapper, as by an earlier filter while the handler ran. */
    boolean hasForeignStatus() {
        return getStatus() != ownStatus;
    }

    boolean hasWrongLength() {
        boolean hasBody = errorPage == null && getStatus() != SC_NO_CONTENT && getStatus() != SC_NOT_MODIFIED;
        return hasBody && (isStream() || !target.isCommitted()) && declaredLength() >= 0 && declaredLength() != body.size();
    }

    boolean isStream() {
        return streamHeaders != null;
    }

    /** Whether the client has nothing of it yet. */
    boolean isReplaceable() {
        return !isStream() && !target.isCommitted();
    }

    boolean hasHungUp() {
        return body.hasHungUp();
    }

    /** Whether a hang-up has stopped the handler of a stream. */
    boolean isCancelled() {
        return isStream() && body.isCancelled();
    }

    void cancel() {
        body.cancel();
    }

    /** Sends what the handler has written, and lets the rest pass. */
    void stream() throws IOException {
        streamHeaders = ownHeaders();
        body.open();
    }

    /** Sends the handler's response. */
    void open() throws IOException {
        if (isOfForward && target.isCommitted() && body.size() > 0) { // The client would wait for the body for ever.
            throw new IllegalStateException("the container ended the response of a forward while the filter held its body: "
                    + "in Tomcat, turn off the context's suspendWrappedResponseAfterForward");
        }
        keepWriterCharset();
        body.open();
        if (errorPage != null) {
            target.sendError(errorPage.status, errorPage.message);
        }
    }

    /** An error handler cannot change a committed status. The client has no byte yet, and must not get that success. */
    boolean mustWithdrawSuccess() {
        return !isStream() && getStatus() < 400 && isCommitted() && !target.isCommitted();
    }

    void withdrawSuccess() {
        if (mustWithdrawSuccess()) {
            restart();
            errorPage = new ErrorPage(SC_INTERNAL_SERVER_ERROR, null);
        }
    }

    /** Sends another response, and ignores what the handler still writes. */
    void replace(Answer answer) throws IOException {
        restart();
        Responses.send(answer, target);
    }

    /** Also keeps outer code from changing that response. */
    void replaceAndCommit(Answer answer) throws IOException {
        replace(answer);
        target.flushBuffer();
    }

    private void restart() {
        body.discard(true);
        writerCharset = null;
        target.reset();
        earlierHeaders.forEach(header -> target.addHeader(header.name(), header.value()));
    }

    /** Leaves the response to whatever handles the failure. */
    void discard() {
        body.discard(false);
    }

    /** After a forward, Tomcat suspends its own response if it finds it below the wrappers. Otherwise it closes this one. */
    @Override
    public ServletResponse getResponse() {
        ServletResponse wrapped = super.getResponse();
        boolean isEndOfForward = body.isHeld() && StackWalker.getInstance().walk(frames -> frames.skip(1).limit(1)
                .anyMatch(it -> it.getClassName().startsWith("org.apache.catalina.") && FORWARDS.contains(it.getMethodName())));
        return !isEndOfForward ? wrapped : (ServletResponse) Proxy.newProxyInstance(HttpServletResponse.class.getClassLoader(),
                new Class<?>[] {HttpServletResponse.class}, (proxy, method, arguments) -> method.invoke(wrapped, arguments));
    }

    @Override
    public ServletOutputStream getOutputStream() {
        isOfForward |= exchange.isInForward();
        return body;
    }

    @Override
    public PrintWriter getWriter() throws UnsupportedEncodingException {
        isOfForward |= exchange.isInForward();
        if (writer == null) {
            writer = body.writer(getCharacterEncoding());
            if (body.size() == 0) { // A container asks for the writer to close it after a forward, whatever wrote the body.
                writerCharset = getCharacterEncoding();
                setCharacterEncoding(writerCharset);
            }
        }
        return writer;
    }

    @Override
    public void setStatus(int status) {
        wasRestarted |= body.hasBegun() && status != getStatus();
        hadSuccess |= wasRestarted && hasStatus && getStatus() < 400;
        hasStatus = true;
        if (!isCommitted()) {
            super.setStatus(status);
            ownStatus = getStatus();
            exchange.noteDispatch();
        }
    }

    @Override
    public void setBufferSize(int size) {
        if (body.isHeld() && (body.size() > 0 || isCommitted())) {
            throw new IllegalStateException("the response has content");
        }
        super.setBufferSize(size);
    }

    @Override
    public void flushBuffer() throws IOException {
        body.flush();
    }

    @Override
    public boolean isCommitted() {
        long size = body.size();
        boolean isFull = size > 0 && (size > getBufferSize() || (declaredLength() > 0 && size >= declaredLength()));
        return body.isClosed() || body.isFlushed() || isFull || super.isCommitted();
    }

    @Override
    public void resetBuffer() {
        wasRestarted |= body.hasBegun();
        if (isCommitted()) {
            throw new IllegalStateException("the response is committed");
        }
        super.resetBuffer();
        body.clear();
    }

    @Override
    public void reset() {
        resetBuffer();
        super.reset();
        writer = null;
        writerCharset = null;
        ownStatus = getStatus();
    }

    @Override
    public void sendError(int status) throws IOException {
        sendError(status, null);
    }

    /** The container renders the page after all filters have returned, so only status and headers can be stored. */
    @Override
    public void sendError(int status, String message) throws IOException {
        resetBuffer();
        setStatus(status);
        if (body.isHeld()) {
            errorPage = new ErrorPage(status, message);
            body.close();
        } else {
            super.sendError(status, message);
        }
    }

    @Override
    public void sendRedirect(String location) throws IOException {
        sendRedirect(location, SC_FOUND, true);
    }

    // The next three override methods of Servlet 6.1, whose wrapper would commit the response.

    public void sendRedirect(String location, int status) throws IOException {
        sendRedirect(location, status, true);
    }

    public void sendRedirect(String location, boolean clearsBuffer) throws IOException {
        sendRedirect(location, SC_FOUND, clearsBuffer);
    }

    public void sendRedirect(String location, int status, boolean clearsBuffer) throws IOException {
        if (clearsBuffer || isCommitted()) {
            resetBuffer();
            setContentLengthLong(-1);
        }
        setStatus(status);
        setHeader("Location", location);
        body.close();
    }
}
