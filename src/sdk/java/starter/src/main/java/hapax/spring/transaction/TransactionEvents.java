package hapax.spring.transaction;

import hapax.internal.spring.PostgreSql;
import java.util.ArrayList;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.AbstractTransactionStatus;

/** Listens to each transaction manager that is a bean, and tells the watches of the thread. */
public final class TransactionEvents implements BeanPostProcessor, PriorityOrdered {
    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof ConfigurableTransactionManager manager && bean instanceof PlatformTransactionManager) {
            var listeners = new ArrayList<>(manager.getTransactionExecutionListeners());
            listeners.add(0, new Listener());
            manager.setTransactionExecutionListeners(listeners);
        }
        return bean;
    }

    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    private static final class Listener implements TransactionExecutionListener {
        @Override
        public void afterBegin(TransactionExecution transaction, Throwable failure) {
            if (failure == null && !transaction.isReadOnly()) {
                Watch.tellAll(watch -> watch.began(transaction, transaction.getTransactionName(), transaction.isNested()));
            }
        }

        @Override
        public void beforeCommit(TransactionExecution transaction) {
            Watch.tellAll(watch -> watch.commits(transaction, PostgreSql.isAborted()));
        }

        @Override
        public void afterCommit(TransactionExecution transaction, Throwable failure) {
            Watch.tellAll(watch -> watch.ended(transaction, failure == null, false));
        }

        @Override
        public void afterRollback(TransactionExecution transaction, Throwable failure) {
            boolean isRollbackOnly = transaction instanceof AbstractTransactionStatus status && status.isLocalRollbackOnly();
            Watch.tellAll(watch -> watch.ended(transaction, false, isRollbackOnly));
        }
    }
}
