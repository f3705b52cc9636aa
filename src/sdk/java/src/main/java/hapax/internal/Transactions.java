package hapax.internal;

import java.util.Optional;
import java.util.stream.Stream;

/** The transactions that a framework has open around work. Only Spring's are known, and only if it is on the class path. */
public abstract class Transactions {
    private static final Transactions OF_SPRING = find();

    /** Gets the end of a transaction. Both are true if the answer to its commit was lost. */
    public interface Waiter {
        void ended(boolean mayHaveCommitted, boolean lacksCommit);
    }

    /** A transaction that was open when some work began. It belongs to that thread. */
    public interface Open {
        /** Stops watching, and returns whether the work may have written or queued something in it. */
        boolean wasUsed();

        void await(Waiter waiter);
    }

    protected Transactions() {}

    /** Null unless this thread has a transaction that can write. */
    protected abstract Open watchThread();

    /** Those of this thread's transaction, without any that a savepoint has undone. */
    protected abstract Stream<Waiter> waiters();

    /** Whether this thread has a transaction, also one that only reads. */
    protected abstract boolean isOpen();

    /** Throws {@link IllegalStateException} within a transaction. */
    public static void refuseOpen() {
        if (OF_SPRING != null && OF_SPRING.isOpen()) {
            throw new IllegalStateException(
                    "a transaction is open, and its rollback would undo what Hapax has recorded: call this outside @Transactional");
        }
    }

    public static Optional<Open> watch() {
        return Optional.ofNullable(OF_SPRING).map(Transactions::watchThread);
    }

    /** The work of this key, if it has ended and waits for this thread's transaction. */
    public static Optional<JoinedWork.Pending> pending(Address address) {
        return Stream.ofNullable(OF_SPRING).flatMap(Transactions::waiters)
                .flatMap(waiter -> waiter instanceof JoinedWork.Pending it ? Stream.of(it) : Stream.empty())
                .filter(pending -> pending.address().isSameRecord(address)).findAny();
    }

    private static Transactions find() {
        try {
            Class.forName("org.springframework.transaction.support.TransactionSynchronizationManager");
        } catch (ClassNotFoundException withoutSpring) {
            return null;
        }
        try {
            return (Transactions) Class.forName("hapax.internal.spring.SpringTransactions").getConstructor().newInstance();
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("the SDK's classes for Spring's transactions are missing", e);
        }
    }
}
