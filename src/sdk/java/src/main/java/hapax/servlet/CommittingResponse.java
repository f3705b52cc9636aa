package hapax.servlet;

import hapax.internal.HttpForm;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletResponse;
import java.nio.charset.Charset;
import java.util.Locale;

/** Ignores changes to the headers once {@link #isCommitted} holds. The container, which has no byte yet, would take them. */
abstract class CommittingResponse extends OutcomeResponse {
    private long declaredLength = -1; // Not every container lists it among the headers.
    private Locale language;

    CommittingResponse(HttpServletResponse response) {
        super(response);
    }

    /** The Content-Length, or -1. */
    final long declaredLength() {
        return declaredLength;
    }

    /** The locale that the handler has set, or null. */
    final Locale language() {
        return language;
    }

    private void unlessCommitted(Runnable change) {
        if (!isCommitted()) {
            change.run();
        }
    }

    @Override
    public void setHeader(String name, String value) {
        if (!isCommitted() || HttpForm.OUTCOME_HEADER.equalsIgnoreCase(name)) {
            super.setHeader(name, value);
            noteLength(name, value);
        }
    }

    @Override
    public void addHeader(String name, String value) {
        if (!isCommitted()) {
            super.addHeader(name, value);
            noteLength(name, value);
        } else if (HttpForm.OUTCOME_HEADER.equalsIgnoreCase(name)) {
            boolean undoesSuccess = getStatus() < 400 && "release".equals(value); // A success that has begun never releases.
            super.addHeader(name, undoesSuccess ? "in_doubt" : value);
        }
    }

    private void noteLength(String name, String value) {
        if ("content-length".equalsIgnoreCase(name)) {
            declaredLength = value != null && value.matches("[0-9]{1,18}") ? Long.parseLong(value) : -1;
        }
    }

    @Override
    public void setIntHeader(String name, int value) {
        setHeader(name, Integer.toString(value));
    }

    @Override
    public void addIntHeader(String name, int value) {
        addHeader(name, Integer.toString(value));
    }

    @Override
    public void setDateHeader(String name, long date) {
        unlessCommitted(() -> super.setDateHeader(name, date));
    }

    @Override
    public void addDateHeader(String name, long date) {
        unlessCommitted(() -> super.addDateHeader(name, date));
    }

    @Override
    public void addCookie(Cookie cookie) {
        unlessCommitted(() -> super.addCookie(cookie));
    }

    @Override
    public void setContentType(String type) {
        unlessCommitted(() -> super.setContentType(type));
    }

    @Override
    public void setCharacterEncoding(String charset) {
        unlessCommitted(() -> super.setCharacterEncoding(charset));
    }

    /** Overrides a method of Servlet 6.1. */
    public void setCharacterEncoding(Charset charset) {
        setCharacterEncoding(charset == null ? null : charset.name());
    }

    @Override
    public void setLocale(Locale locale) {
        unlessCommitted(() -> {
            super.setLocale(locale);
            language = locale;
        });
    }

    @Override
    public void setContentLength(int length) {
        setContentLengthLong(length);
    }

    @Override
    public void setContentLengthLong(long length) {
        unlessCommitted(() -> {
            super.setContentLengthLong(length);
            declaredLength = length;
        });
    }

    @Override
    public void reset() {
        super.reset();
        language = null;
        declaredLength = -1;
    }
}
