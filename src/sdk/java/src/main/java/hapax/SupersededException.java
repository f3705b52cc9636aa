package hapax;

import java.util.OptionalLong;

/** The entity has moved on from this revision. This call ran nothing: do not retry it. */
public final class SupersededException extends HapaxException {
    private static final long serialVersionUID = 1;

    public SupersededException(Reply reply) {
        super(reply, null);
    }

    /** The highest revision that has succeeded, if one has. */
    public OptionalLong current() {
        return reply().revision("current");
    }
}
