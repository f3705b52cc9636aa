package hapax.spring.method;

/** The arguments of a call give no key, tenant, time or request. Nothing has run, and the same call will fail again. */
public final class InvalidCallException extends IllegalArgumentException {
    private static final long serialVersionUID = 1;

    InvalidCallException(String operation, RuntimeException cause) {
        super("a call of " + operation + " is refused: " + cause.getMessage(), cause);
    }
}
