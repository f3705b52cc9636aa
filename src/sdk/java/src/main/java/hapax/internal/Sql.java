package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.Reply;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** The statements for {@code hapax_steps}, which all SDKs share, and what the databases' errors mean. */
final class Sql {
    private static final Reply STATEMENTS = load();
    private static final int CAUSES_MAX = 32;

    /** A {@code COLLISION} is a deadlock or a serialization failure. */
    enum Fault { DUPLICATE, COLLISION, CONSTRAINT, NO_TABLE, OTHER }

    private Sql() {}

    private static Reply load() {
        try (InputStream in = Sql.class.getResourceAsStream("steps.json")) {
            return new Reply(Json.object(Json.parse(new String(in.readAllBytes(), UTF_8))));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** As {@code hapax sql} names it. Any other database counts as PostgreSQL, whose dialect many speak. */
    static String dialect(Connection connection) throws SQLException {
        return switch (connection.getMetaData().getDatabaseProductName().toLowerCase(Locale.ROOT)) {
            case "mysql", "mariadb" -> "mysql";
            case "sqlite" -> "sqlite";
            default -> "postgres";
        };
    }

    /** Runs {@code limit_wait} or {@code restore_wait}, if the dialect has it. */
    static void setWait(Connection connection, String name, long waitMs) throws SQLException {
        Optional<String> text = STATEMENTS.object(name).orElseThrow().text(dialect(connection));
        if (text.isPresent()) {
            try (Statement statement = connection.createStatement()) {
                statement.execute(text.get().replace("{ms}", "" + waitMs).replace("{s}", "" + Math.max(waitMs / 1000, 1)));
            }
        }
    }

    /** Returns how many rows it has changed. Each value is a Long, a String or null. */
    static int update(Connection connection, String name, Object... values) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(STATEMENTS.text(name).orElseThrow())) {
            bind(statement, values);
            return statement.executeUpdate();
        }
    }

    /** The rows, with each column as text. */
    static List<String[]> query(Connection connection, String name, Object... values) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(STATEMENTS.text(name).orElseThrow())) {
            bind(statement, values);
            try (ResultSet found = statement.executeQuery()) {
                var rows = new ArrayList<String[]>();
                while (found.next()) {
                    var row = new String[found.getMetaData().getColumnCount()];
                    for (int i = 0; i < row.length; i++) {
                        row[i] = found.getString(i + 1);
                    }
                    rows.add(row);
                }
                return rows;
            }
        }
    }

    private static void bind(PreparedStatement statement, Object[] values) throws SQLException {
        for (int i = 0; i < values.length; i++) {
            if (values[i] instanceof Long number) {
                statement.setLong(i + 1, number);
            } else {
                statement.setString(i + 1, (String) values[i]);
            }
        }
    }

    /** Frameworks wrap the driver's exception. */
    static Fault fault(Throwable thrown) {
        return Stream.iterate(thrown, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX)
                .map(it -> it instanceof SQLException error ? faultOf(error) : Fault.OTHER)
                .filter(fault -> fault != Fault.OTHER).findFirst().orElse(Fault.OTHER);
    }

    /** PostgreSQL has a state for each fault, and MySQL a number. SQLite's driver begins its message with a name. */
    private static Fault faultOf(SQLException error) {
        String state = String.valueOf(error.getSQLState());
        String text = String.valueOf(error.getMessage());
        int number = error.getErrorCode();
        if (state.equals("23505") || number == 1062 || text.startsWith("[SQLITE_CONSTRAINT_PRIMARYKEY]")) {
            return Fault.DUPLICATE;
        } else if (state.equals("40P01") || number == 1020 || text.startsWith("[SQLITE_BUSY")
                || (state.equals("40001") && number != 1205)) { // MySQL's driver gives that state to a lock timeout too.
            return Fault.COLLISION;
        } else if (state.startsWith("23") || text.startsWith("[SQLITE_CONSTRAINT")) {
            return Fault.CONSTRAINT;
        } else if (state.equals("42P01") || number == 1146 || (text.startsWith("[SQLITE_") && text.contains("no such table"))) {
            return Fault.NO_TABLE;
        }
        return Fault.OTHER;
    }
}
