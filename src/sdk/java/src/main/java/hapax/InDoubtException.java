package hapax;

import java.util.OptionalLong;

/** The work may have happened. It does not run again until it is resolved with the reply's {@code token}. */
public final class InDoubtException extends HapaxException {
    private static final long serialVersionUID = 1;

    public InDoubtException(Reply reply) {
        this(reply, null);
    }

    public InDoubtException(Reply reply, Throwable cause) {
        super(reply, cause);
    }

    /** The revision in doubt; empty for a plain key. If it is not the caller's, the caller's did not run. */
    public OptionalLong revision() {
        return reply().revision("revision");
    }
}
