package hapax;

import java.util.OptionalLong;

/** Another caller is running the work, and the wait is over. Or a flow is unfinished, and a retry or a worker goes on. */
public final class InFlightException extends HapaxException {
    private static final long serialVersionUID = 1;

    public InFlightException(Reply reply) {
        this(reply, null);
    }

    public InFlightException(Reply reply, Throwable cause) {
        super(reply, cause);
    }

    /** The revision that runs; empty for a plain key. */
    public OptionalLong revision() {
        return reply().revision("revision");
    }
}
