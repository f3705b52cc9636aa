package hapax.internal.spring;

import hapax.internal.Transactions;
import hapax.internal.Transactions.Waiter;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** Spring's transactions, for {@code execute} and the filter. */
public final class SpringTransactions extends Transactions {
    /** {@link Transactions} calls it by name, so that the SDK compiles and runs without Spring. */
    public SpringTransactions() {}

    @Override
    protected Open watchThread() {
        return OuterTransaction.writes() ? new Watched() : null;
    }

    @Override
    protected boolean isOpen() {
        return OuterTransaction.exists();
    }

    @Override
    protected Stream<Waiter> waiters() {
        return OuterTransaction.waiters();
    }

    /** It counts as used unless it has only JDBC connections: JPA writes a changed entity without any call by the work. */
    private static final class Watched implements Open {
        private static final boolean HAS_JDBC =
                ClassUtils.isPresent("org.springframework.jdbc.datasource.ConnectionHolder", Watched.class.getClassLoader());

        private final int callbacks = TransactionSynchronizationManager.getSynchronizations().size();
        private final List<Object> resources = List.copyOf(TransactionSynchronizationManager.getResourceMap().values());
        private final List<BooleanSupplier> uses = HAS_JDBC ? resources.stream().map(ConnectionUse::watch).toList() : List.of();

        @Override
        public boolean wasUsed() {
            long used = uses.stream().filter(BooleanSupplier::getAsBoolean).count(); // Each one must stop watching.
            return OuterTransaction.writes() && (uses.isEmpty() || used > 0
                    || TransactionSynchronizationManager.getSynchronizations().size() != callbacks
                    || TransactionSynchronizationManager.getResourceMap().size() != resources.size());
        }

        @Override
        public void await(Waiter waiter) {
            OuterTransaction.await(waiter);
        }
    }
}
