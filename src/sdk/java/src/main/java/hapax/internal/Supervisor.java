package hapax.internal;

/** Knows more of the work than how it returned, as a framework does that sees its transactions. */
public interface Supervisor {
    /** What the work says of itself. A final refusal stands, whatever else has happened. */
    enum End { SUCCESS, NO_EFFECT, FAILURE }

    /**
     * Called once, before the claim ends. With false, the claim ends as the work says. With true, the supervisor ends it, now or
     * later. It may also end the claim and throw what the caller is to get.
     *
     * @param thrown null for a success
     * @param asSaid ends the claim as the work says
     */
    boolean takesOver(Lease lease, End end, Throwable thrown, Runnable asSaid);
}
