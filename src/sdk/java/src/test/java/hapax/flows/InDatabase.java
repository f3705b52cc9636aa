package hapax.flows;

import hapax.harness.Environment;
import hapax.internal.Json;
import java.io.IOException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeEach;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** For tests with a database that has {@code hapax_steps} and a ledger. */
abstract class InDatabase extends WithFlows {
    DataSource source;

    /** As {@code hapax sql} names it. */
    abstract String dialect();

    abstract String url();

    @BeforeEach
    void createTables() throws IOException, SQLException {
        source = new DriverManagerDataSource(url());
        sql("DROP TABLE IF EXISTS hapax_steps");
        sql("DROP TABLE IF EXISTS ledger");
        sql("CREATE TABLE ledger (name VARCHAR(64), amount INTEGER CHECK (amount >= 0))");
        var tables = Environment.object(Json.parse(Environment.read("../sql/steps.json"))).object("tables").orElseThrow();
        for (Object statement : tables.list(dialect())) {
            sql((String) statement);
        }
    }

    /** Runs it in a connection of its own, and returns the first column. */
    List<String> sql(String text) throws SQLException {
        try (Connection connection = source.getConnection()) {
            return sql(connection, text);
        }
    }

    static List<String> sql(Connection connection, String text) throws SQLException {
        var column = new ArrayList<String>();
        try (Statement statement = connection.createStatement()) {
            for (ResultSet rows = statement.execute(text) ? statement.getResultSet() : null; rows != null && rows.next();) {
                column.add(rows.getString(1));
            }
        }
        return column;
    }

    static String book(Connection connection, String name) throws SQLException {
        sql(connection, "INSERT INTO ledger VALUES ('" + name + "', 1)");
        return name;
    }

    List<String> booked() throws SQLException {
        return sql("SELECT name FROM ledger ORDER BY name");
    }
}
