package hapax.flows;

import org.junit.jupiter.api.Tag;

@Tag("servers")
class PostgreSqlTest extends TransactionChecks {
    @Override
    String dialect() {
        return "postgres";
    }

    @Override
    String url() {
        return System.getenv("POSTGRESQL");
    }
}
