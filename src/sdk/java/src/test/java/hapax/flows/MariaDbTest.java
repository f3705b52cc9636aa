package hapax.flows;

import org.junit.jupiter.api.Tag;

@Tag("servers")
class MariaDbTest extends TransactionChecks {
    @Override
    String dialect() {
        return "mysql";
    }

    @Override
    String url() {
        return System.getenv("MARIADB").replace("mysql://test@", "jdbc:mariadb://") + "?user=test&sslMode=disable";
    }
}
