package hapax.servlet;

import hapax.internal.Clock;
import hapax.internal.Ending;
import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.WriteListener;
import jakarta.servlet.http.HttpServletResponse;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.PrintWriter;
import java.io.UnsupportedEncodingException;
import java.io.Writer;

/** The handler's output. It is held until the claim has ended, or until the response turns out to be a stream. */
final class ResponseBody extends ServletOutputStream {
    private static final long HOLD_MAX_MS = 54_000;
    private static final long STREAM_PAUSE_MIN_MS = 1000; // A late response that comes at once is no stream.

    private interface Output {
        void run() throws IOException;
    }

    private final HttpServletResponse target;
    private final Exchange exchange;
    private final long calledAt = Clock.now();
    private volatile ByteArrayOutputStream held = new ByteArrayOutputStream(); // Null once output passes through.
    private volatile Long begunAt;
    private volatile boolean isClosed;
    private volatile boolean isFlushed;
    private volatile long size;
    private volatile IOException hangUp;
    private volatile boolean isSending;
    private volatile boolean isCancelled;

    ResponseBody(HttpServletResponse target, Exchange exchange) {
        this.target = target;
        this.exchange = exchange;
    }

    boolean isHeld() {
        return held != null;
    }

    boolean isClosed() {
        return isClosed;
    }

    boolean hasBegun() {
        return begunAt != null || isClosed;
    }

    boolean isFlushed() {
        return isFlushed;
    }

    /** A container may report the hang-up in another thread before the write that met it has returned. */
    boolean hasHungUp() {
        return isSending || hangUp != null;
    }

    boolean isCancelled() {
        return isCancelled;
    }

    void cancel() {
        isCancelled = true;
    }

    /** The bytes that the handler has written, whether they are held or sent. */
    long size() {
        return size;
    }

    byte[] bytes() {
        return held.toByteArray();
    }

    private long elapsedMs() {
        return Clock.now() - calledAt;
    }

    /** Sends what is held, and lets further output pass. */
    void open() throws IOException {
        ByteArrayOutputStream bytes = held;
        held = null;
        if (bytes != null && bytes.size() > 0) {
            toClient(() -> bytes.writeTo(target.getOutputStream()));
        }
    }

    /** Drops what is held. Further output passes, or is dropped too. */
    void discard(boolean closes) {
        isClosed = closes;
        isFlushed = false;
        size = 0;
        held = null;
    }

    void clear() {
        ByteArrayOutputStream bytes = held;
        if (bytes != null) {
            bytes.reset();
        }
        begunAt = null;
        size = 0;
    }

    @Override
    public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        openIfStream(length);
        ByteArrayOutputStream buffer = held;
        if (isClosed) {
            return;
        }
        size += length;
        if (buffer == null) {
            toClient(() -> target.getOutputStream().write(bytes, offset, length));
        } else {
            buffer.write(bytes, offset, length);
        }
    }

    @Override
    public void flush() throws IOException {
        openIfStream(0);
        isFlushed = true;
        if (!isClosed && !isHeld()) {
            toClient(target::flushBuffer);
        }
    }

    @Override
    public void close() throws IOException {
        if (!isClosed && !isHeld()) {
            toClient(() -> target.getOutputStream().close());
        }
        isClosed = true;
    }

    /** A hang-up must not cut the handler short. An endless stream learns of it in the end. */
    private void toClient(Output output) throws IOException {
        if (hangUp == null) {
            try {
                isSending = true;
                output.run();
            } catch (IOException e) {
                hangUp = e;
            } finally {
                isSending = false;
            }
        }
        if (hangUp != null && elapsedMs() >= Exchange.HANDLER_TIMEOUT_MS) {
            cancel();
            throw new IOException("the client has gone", hangUp);
        }
    }

    private void openIfStream(int coming) throws IOException {
        ByteArrayOutputStream buffer = held;
        if (buffer == null || isClosed) {
            return;
        }
        long now = Clock.now();
        Long begun = begunAt;
        if (begun == null) {
            begunAt = now;
        }
        boolean mayBeOverruled = target.getStatus() >= 400 && exchange.hasEarlierFlows();
        boolean isStream = begun == null ? !mayBeOverruled && HeaderValues.hasType(target.getContentType(), "text/event-stream")
                : now - calledAt >= HOLD_MAX_MS && now - begun >= STREAM_PAUSE_MIN_MS;
        if (isStream || coming > Ending.RESULT_BYTES_MAX - buffer.size()) {
            exchange.stream();
        }
    }

    @Override
    public boolean isReady() {
        return true;
    }

    @Override
    public void setWriteListener(WriteListener listener) {
        exchange.asyncContext().start(() -> {
            try {
                listener.onWritePossible();
            } catch (IOException | RuntimeException e) {
                exchange.threw(e);
                listener.onError(e);
            }
        });
    }

    /** A writer without a buffer of its own, so that nothing is left in it when the response ends or is reset. */
    PrintWriter writer(String charset) throws UnsupportedEncodingException {
        var encoded = new ByteArrayOutputStream();
        var encoder = new OutputStreamWriter(encoded, charset);
        return new PrintWriter(new Writer() {
            private static final int SLICE = 4096;

            @Override
            public void write(char[] text, int offset, int length) throws IOException {
                for (int done = 0; done < length; done += SLICE) {
                    encoded.reset();
                    encoder.write(text, offset + done, Math.min(SLICE, length - done));
                    encoder.flush();
                    encoded.writeTo(ResponseBody.this);
                }
            }

            @Override
            public void flush() throws IOException {
                ResponseBody.this.flush();
            }

            @Override
            public void close() throws IOException {
                ResponseBody.this.close();
            }
        });
    }
}
