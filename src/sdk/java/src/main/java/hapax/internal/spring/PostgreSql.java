package hapax.internal.spring;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** After a failed statement, PostgreSQL answers a commit with a rollback, and its driver reports no error. */
public final class PostgreSql {
    private static final String DRIVER = "org.postgresql.core.BaseConnection";
    private static final ClassLoader LOADER = PostgreSql.class.getClassLoader();
    private static final Method STATE = ClassUtils.isPresent(DRIVER, LOADER)
            && ClassUtils.isPresent("org.springframework.jdbc.datasource.ConnectionHolder", LOADER)
                    ? ClassUtils.getMethodIfAvailable(ClassUtils.resolveClassName(DRIVER, LOADER), "getTransactionState") : null;

    private PostgreSql() {}

    /** Whether that will happen to this thread's transaction. With several connections, it is not known which one commits. */
    public static boolean isAborted() {
        if (STATE == null) {
            return false;
        }
        List<Object> holders = TransactionSynchronizationManager.getResourceMap().values().stream()
                .filter(it -> it instanceof ConnectionHolder holder && holder.getConnectionHandle() != null).toList();
        return holders.size() == 1 && isAborted(((ConnectionHolder) holders.get(0)).getConnection());
    }

    private static boolean isAborted(Connection connection) {
        try {
            Class<?> driver = STATE.getDeclaringClass();
            return connection.isWrapperFor(driver) && STATE.invoke(connection.unwrap(driver)).toString().equals("FAILED");
        } catch (SQLException | ReflectiveOperationException closed) {
            return false; // The commit fails too.
        }
    }
}
