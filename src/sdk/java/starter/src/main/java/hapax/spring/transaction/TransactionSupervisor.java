package hapax.spring.transaction;

import hapax.TryAgainException;
import hapax.UnrecordedException;
import hapax.internal.Lease;
import hapax.internal.Replies;
import hapax.internal.Supervisor;
import hapax.internal.spring.OuterTransaction;

/** Ends the claim of one call by its {@link Verdict}: at once, or when the transaction that the method has joined ends. */
public final class TransactionSupervisor implements Supervisor {
    private final Watch watch = new Watch();
    private final boolean onlyDatabase;
    private final boolean hasOuter = Watch.HAS_TRANSACTIONS && OuterTransaction.writes();
    private boolean isEntered;
    private boolean hasJoined;

    public TransactionSupervisor(boolean onlyDatabase) {
        this.onlyDatabase = onlyDatabase;
    }

    public void open() {
        watch.open();
    }

    public void close() {
        watch.close();
    }

    /** Called inside the method's transaction. */
    public void enterBody() {
        boolean writes = Watch.HAS_TRANSACTIONS && OuterTransaction.writes();
        if (onlyDatabase && !writes) {
            throw new IllegalStateException("onlyDatabase needs a transaction around the whole method: add @Transactional");
        }

        hasJoined = writes && !watch.isInOwnTransaction();
        if (hasJoined && !hasOuter) {
            throw new IllegalStateException("@Idempotent cannot see the end of this transaction: after another one's end, as in "
                    + "a @TransactionalEventListener, use Propagation.REQUIRES_NEW; and its manager must be a bean");
        }
        isEntered = true;
    }

    @Override
    public boolean takesOver(Lease lease, End end, Throwable thrown, Runnable asSaid) {
        if (!isEntered && end != End.SUCCESS) {
            lease.release("the method was not entered: " + thrown.getClass().getName());
            return true;
        }

        boolean mayHaveCommitted = watch.mayHaveCommitted(thrown);
        Verdict own = Verdict.of(end, mayHaveCommitted, watch.lacksCommit(), onlyDatabase);
        if (own == Verdict.AS_SAID && hasJoined) {
            OuterTransaction.await((outerMayHave, lacksCommit) ->
                    obey(Verdict.of(end, mayHaveCommitted || outerMayHave, lacksCommit, onlyDatabase), lease, end, asSaid));
            return true;
        } else if (own == Verdict.AS_SAID) {
            return false;
        }

        // The caller must not hear of a success that was rolled back, or that nothing happened after a commit.
        obey(own, lease, end, asSaid);
        if (own == Verdict.DOUBT) {
            throw new UnrecordedException(Replies.local("in_doubt", reason(end)), null, thrown);
        } else if (end == End.SUCCESS) {
            throw new TryAgainException(Replies.local("try_again", reason(end)), null);
        }
        return true;
    }

    private static void obey(Verdict verdict, Lease lease, End end, Runnable asSaid) {
        switch (verdict) {
            case AS_SAID -> asSaid.run();
            case RELEASE -> lease.release(reason(end));
            case DOUBT -> lease.abandon(reason(end));
        }
    }

    private static String reason(End end) {
        return switch (end) {
            case SUCCESS -> "the method returned, but its transaction did not commit";
            case NO_EFFECT -> "the method said that nothing happened, but a transaction may have committed";
            case FAILURE -> "the method failed, and its transaction was rolled back";
        };
    }
}
