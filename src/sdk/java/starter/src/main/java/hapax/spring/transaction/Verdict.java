package hapax.spring.transaction;

import hapax.internal.Supervisor.End;

/** How a claim ends, given how its method and its transactions did. A commit never releases, and a rollback is never a success. */
enum Verdict {
    AS_SAID, RELEASE, DOUBT;

    /**
     * Decides for a method whose body was entered.
     *
     * @param mayHaveCommitted whether any transaction may have
     * @param lacksCommit whether one that carried the work ended without a confirmed commit
     */
    static Verdict of(End end, boolean mayHaveCommitted, boolean lacksCommit, boolean onlyDatabase) {
        boolean isUndone = onlyDatabase && lacksCommit && !mayHaveCommitted;
        if (end == End.NO_EFFECT) {
            return mayHaveCommitted ? DOUBT : AS_SAID;
        } else if (isUndone) {
            return RELEASE;
        }
        return end == End.SUCCESS && lacksCommit ? DOUBT : AS_SAID;
    }
}
