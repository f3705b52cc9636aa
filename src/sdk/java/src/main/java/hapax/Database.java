package hapax;

import static java.util.Objects.requireNonNull;

import hapax.internal.JdbcTransaction;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/** Where transactions come from: PostgreSQL, MySQL, MariaDB or SQLite, with the table that {@code hapax sql} prints. */
@FunctionalInterface
public interface Database {
    /** An open transaction. It belongs to the thread that began it. */
    interface Open extends AutoCloseable {
        Connection connection();

        /** Sends what the work has only noted, and throws if the transaction cannot commit. */
        default void flush() throws SQLException {}

        void commit() throws SQLException;

        /** Rolls back what is not committed, and gives the connection back. It does not fail. */
        @Override
        void close();
    }

    /** Each transaction has a connection of its own, with the isolation level that the source gives it. */
    static Database of(DataSource source) {
        requireNonNull(source, "source");
        return () -> JdbcTransaction.begin(source);
    }

    /** Begins a new transaction, and never joins one. */
    Open begin() throws SQLException;
}
