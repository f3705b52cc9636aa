package hapax;

import hapax.internal.Replies;

/** A call that did not go through. Each subclass is a case that callers handle differently; this class is any other refusal. */
public class HapaxException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final Reply reply;

    public HapaxException(Reply reply, Throwable cause) {
        this(Replies.explain(reply), reply, cause);
    }

    HapaxException(String message, Reply reply, Throwable cause) {
        super(message, cause);
        this.reply = reply;
    }

    /** The node's reply, or one that the SDK made in its place. */
    public Reply reply() {
        return reply;
    }
}
