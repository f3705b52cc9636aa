package hapax.internal.spring;

import hapax.UnrecordedException;
import hapax.internal.Replies;
import hapax.internal.Transactions.Waiter;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A transaction that was open before some work, and that ends after it. */
public final class OuterTransaction implements TransactionSynchronization {
    private final Waiter waiter;
    private final Set<Object> laterSavepoints = Collections.newSetFromMap(new IdentityHashMap<>());
    private boolean isCommitting;
    private boolean isUndone;

    private OuterTransaction(Waiter waiter) {
        this.waiter = waiter;
    }

    public static boolean exists() {
        return TransactionSynchronizationManager.isActualTransactionActive();
    }

    public static boolean writes() {
        return exists() && TransactionSynchronizationManager.isSynchronizationActive()
                && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
    }

    public static void await(Waiter waiter) {
        TransactionSynchronizationManager.registerSynchronization(new OuterTransaction(waiter));
    }

    static Stream<Waiter> waiters() {
        return !writes() ? Stream.empty() : TransactionSynchronizationManager.getSynchronizations().stream()
                .flatMap(it -> it instanceof OuterTransaction outer && !outer.isUndone ? Stream.of(outer.waiter) : Stream.empty());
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
