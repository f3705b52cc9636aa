package hapax.internal.spring;

import hapax.Database;
import java.sql.Connection;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The transactions of a manager of Spring, which repositories, templates and {@code @Transactional} methods join. */
public record SpringDatabase(PlatformTransactionManager manager, DataSource source) implements Database {
    @Override
    public Open begin() {
        TransactionStatus status = manager.getTransaction(TransactionDefinition.withDefaults());
        // A connection that the manager has not bound would commit the row by itself.
        if (!status.isNewTransaction() || !TransactionSynchronizationManager.hasResource(source)) {
            manager.rollback(status);
            throw new IllegalStateException("the transaction manager has begun no new transaction on the DataSource");
        }
        return new Begun(manager, status, DataSourceUtils.getConnection(source));
    }

    private record Begun(PlatformTransactionManager manager, TransactionStatus status, Connection connection) implements Open {
        @Override
        public void flush() {
            if (status.isRollbackOnly()) {
                throw new IllegalStateException("the work has marked its transaction for a rollback");
            }
            status.flush();
        }

        @Override
        public void commit() {
            manager.commit(status);
        }

        @Override
        public void close() {
            try {
                if (!status.isCompleted()) {
                    manager.rollback(status);
                }
            } catch (RuntimeException broken) {
                // The database rolls back what a broken connection has left.
            }
        }
    }
}
