package hapax.internal;

import hapax.Stored;
import hapax.internal.Supervisor.End;

/**
 * Work that may take part in a transaction that was open before it. If it does, its claim ends with that transaction: a rollback
 * is never a success, and a commit never releases. Create it before the work, and close it after the work, in that thread.
 */
public final class JoinedWork implements Supervisor, AutoCloseable {
    /** A claim that waits for its transaction. {@code result} is null unless the work has returned one that can be stored. */
    public record Pending(Address address, Stored result, Lease lease, End end, Runnable asSaid) implements Transactions.Waiter {
        @Override
        public void ended(boolean mayHaveCommitted, boolean lacksCommit) {
            if (end == End.SUCCESS && lacksCommit) {
                lease.leaveInDoubt("the work returned, but the transaction around it did not commit");
            } else if (end == End.NO_EFFECT && mayHaveCommitted) {
                lease.leaveInDoubt("the work said that nothing happened, but the transaction around it may have committed");
            } else {
                asSaid.run();
            }
        }
    }

    private final Address address;
    private final Transactions.Open transaction = Transactions.watch().orElse(null);
    private boolean hasJoined;
    private Stored result;

    public JoinedWork(Address address) {
        this.address = address;
    }

    @Override
    public void close() {
        hasJoined = transaction != null && transaction.wasUsed();
    }

    public void returned(Stored stored) {
        result = stored;
    }

    @Override
    public boolean takesOver(Lease lease, End end, Throwable thrown, Runnable asSaid) {
        if (!hasJoined || end == End.FAILURE) {
            return false;
        }
        transaction.await(new Pending(address, result, lease, end, asSaid));
        return true;
    }
}
