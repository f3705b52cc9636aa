package hapax;

import java.util.OptionalLong;

/** Another caller is running the work, and the wait is over. */
public final class InFlightException extends HapaxException {
    private static final long serialVersionUID = 1;

    public InFlightException(Reply reply) {
        super(reply, null);
    }

    /** The revision that runs; empty for a plain key. */
    public OptionalLong revision() {
        return reply().revision("revision");
    }
}
