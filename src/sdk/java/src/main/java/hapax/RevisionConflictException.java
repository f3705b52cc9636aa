package hapax;

import java.util.OptionalLong;

/** The entity is not at the revision that {@link Once#expect} names. This call ran nothing. */
public final class RevisionConflictException extends HapaxException {
    private static final long serialVersionUID = 1;

    public RevisionConflictException(Reply reply) {
        super(reply, null);
    }

    /** The highest revision that has succeeded. */
    public OptionalLong current() {
        return reply().revision("current");
    }
}
