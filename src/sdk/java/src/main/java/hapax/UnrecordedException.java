package hapax;

import java.util.Optional;

/** The work ran here, but the cluster has not confirmed its outcome. */
public final class UnrecordedException extends HapaxException {
    private static final long serialVersionUID = 1;

    private final transient Object value;

    public UnrecordedException(Reply reply, Object value, Throwable cause) {
        super("the work ran, but its outcome is not recorded: " + reply, reply, cause);
        this.value = value;
    }

    /** What the work returned, if it did. */
    public <T> Optional<T> value(Class<T> type) {
        return Optional.ofNullable(type.cast(value));
    }
}
