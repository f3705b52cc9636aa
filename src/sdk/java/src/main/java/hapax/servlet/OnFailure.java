package hapax.servlet;

/** What follows a webhook's crash, or its status from 300. A failure after a 2xx always leaves doubt. */
public enum OnFailure {
    /** The next delivery runs, so an event is handled at least once. */
    RETRY,
    /** No delivery runs until the key is resolved. */
    IN_DOUBT
}
