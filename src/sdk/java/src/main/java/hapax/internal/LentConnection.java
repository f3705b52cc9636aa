package hapax.internal;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;

/** The connection as the work gets it. It cannot end the transaction, and closing it does nothing. */
final class LentConnection implements InvocationHandler {
    static final String REFUSAL = "the work must not commit or roll back: its transaction commits with its result";

    private final Connection connection;
    private volatile boolean isMisused;
    private volatile boolean isReturned;

    LentConnection(Connection connection) {
        this.connection = connection;
    }

    Connection view() {
        return (Connection) Proxy.newProxyInstance(LentConnection.class.getClassLoader(), new Class<?>[] {Connection.class}, this);
    }

    /** Also if the work has caught the refusal: it may believe that it has undone its writes. */
    boolean isMisused() {
        return isMisused;
    }

    /** A pool may give the connection to another thread afterwards. */
    void takeBack() {
        isReturned = true;
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
        String name = method.getName();
        boolean endsTransaction = switch (name) {
            case "commit", "rollback" -> arguments == null;
            case "setAutoCommit" -> (Boolean) arguments[0];
            default -> false;
        };
        if (name.equals("close")) {
            return null;
        } else if (name.equals("equals")) {
            return proxy == arguments[0];
        } else if (isReturned && method.getDeclaringClass() != Object.class) {
            throw new IllegalStateException("the transaction of this connection has ended");
        } else if (endsTransaction) {
            isMisused = true;
            throw new IllegalStateException(REFUSAL);
        }
        try {
            return method.invoke(connection, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
