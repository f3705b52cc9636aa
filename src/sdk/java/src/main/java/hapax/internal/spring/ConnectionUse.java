package hapax.internal.spring;

import java.sql.Connection;
import java.util.function.BooleanSupplier;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.jdbc.datasource.ConnectionHandle;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.SimpleConnectionHandle;

/** Notices whether work asks for the JDBC connection of a transaction. The work gets the connection itself, and no proxy. */
final class ConnectionUse implements ConnectionHandle {
    private final ConnectionHandle handle;
    private boolean isUsed;

    private ConnectionUse(ConnectionHandle handle) {
        this.handle = handle;
    }

    /** Returns the step that stops watching, and says whether the resource may have been used. In any doubt, it has been. */
    static BooleanSupplier watch(Object resource) {
        // The work can reach a connection that is open already without asking for it.
        if (resource.getClass() != ConnectionHolder.class || ((ConnectionHolder) resource).isOpen()) {
            return () -> true;
        }
        var fields = new DirectFieldAccessor(resource);
        ConnectionHandle handle = ((ConnectionHolder) resource).getConnectionHandle();
        if (!fields.isWritableProperty("connectionHandle") || !fields.isWritableProperty("currentConnection")
                || !(handle instanceof SimpleConnectionHandle || handle instanceof ConnectionUse)) {
            return () -> true;
        }

        // Spring has no callback for this. A holder without a current connection asks its handle.
        var use = new ConnectionUse(handle);
        fields.setPropertyValue("connectionHandle", use);
        fields.setPropertyValue("currentConnection", null);
        return () -> {
            fields.setPropertyValue("connectionHandle", handle);
            return use.isUsed;
        };
    }

    @Override
    public Connection getConnection() {
        isUsed = true;
        return handle.getConnection();
    }
}
