package hapax.spring.transaction;

import hapax.UnrecordedException;
import hapax.internal.Replies;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A transaction that was open before a method, and that ends after it. */
final class OuterTransaction implements TransactionSynchronization {
    /** Gets its end. Both are true if the answer to its commit was lost. */
    interface Waiter {
        void ended(boolean mayHaveCommitted, boolean lacksCommit);
    }

    private final Waiter waiter;
    private final Set<Object> laterSavepoints = Collections.newSetFromMap(new IdentityHashMap<>());
    private boolean isCommitting;
    private boolean isUndone;

    private OuterTransaction(Waiter waiter) {
        this.waiter = waiter;
    }

    static boolean exists() {
        return TransactionSynchronizationManager.isActualTransactionActive();
    }

    static boolean writes() {
        return exists() && TransactionSynchronizationManager.isSynchronizationActive()
                && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
    }

    static void await(Waiter waiter) {
        TransactionSynchronizationManager.registerSynchronization(new OuterTransaction(waiter));
    }

    @Override
    public void savepoint(Object savepoint) {
        laterSavepoints.add(savepoint);
    }

    @Override
    public void savepointRollback(Object savepoint) {
        isUndone |= !laterSavepoints.contains(savepoint);
    }

    @Override
    public void beforeCommit(boolean isReadOnly) {
        if (!isUndone && PostgreSql.isAborted()) { // Otherwise a listener would return, and acknowledge.
            throw new UnrecordedException(Replies.local("unrecorded", "a statement has failed, so nothing commits"), null, null);
        }
        isCommitting = true;
    }

    @Override
    public void beforeCompletion() {
        isUndone |= PostgreSql.isAborted();
    }

    @Override
    public void afterCompletion(int status) {
        waiter.ended(!isUndone && (isCommitting || status != STATUS_ROLLED_BACK), isUndone || status != STATUS_COMMITTED);
    }
}
