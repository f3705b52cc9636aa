package hapax;

/**
 * No node answered in time, the cluster may have lost the key's record, or the thread was interrupted. From {@link Once#execute},
 * it means that this call ran nothing.
 */
public final class UnavailableException extends HapaxException {
    private static final long serialVersionUID = 1;

    private final boolean isOutage;

    public UnavailableException(Reply reply, boolean isOutage, Throwable cause) {
        super(reply, cause);
        this.isOutage = isOutage;
    }

    /** Whether the cluster seems to be down. It is false for overload, a gap, a failure of TLS, and an interrupt. */
    public boolean isOutage() {
        return isOutage;
    }
}
