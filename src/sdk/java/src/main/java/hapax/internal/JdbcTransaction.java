package hapax.internal;

import hapax.Database;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/** A transaction on a connection of a {@link DataSource}. */
public final class JdbcTransaction implements Database.Open {
    private final Connection connection;
    private final boolean hadAutoCommit;
    private boolean isCommitted;

    private JdbcTransaction(Connection connection) throws SQLException {
        this.connection = connection;
        hadAutoCommit = connection.getAutoCommit();
        connection.setAutoCommit(false);
    }

    public static Database.Open begin(DataSource source) throws SQLException {
        Connection connection = source.getConnection();
        try {
            return new JdbcTransaction(connection);
        } catch (SQLException | RuntimeException e) {
            try (connection) {
                throw e;
            }
        }
    }

    @Override
    public Connection connection() {
        return connection;
    }

    @Override
    public void commit() throws SQLException {
        connection.commit();
        isCommitted = true;
    }

    @Override
    public void close() {
        try (connection) {
            if (!isCommitted) {
                connection.rollback();
            }
            connection.setAutoCommit(hadAutoCommit); // Never after a failed rollback, since this would commit.
        } catch (SQLException broken) {
            // The database rolls back what a broken connection has left.
        }
    }
}
