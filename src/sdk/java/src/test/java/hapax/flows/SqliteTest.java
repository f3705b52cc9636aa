package hapax.flows;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.Flow;
import hapax.harness.Environment;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SqliteTest extends TransactionChecks {
    @TempDir
    Path directory;

    @Override
    String dialect() {
        return "sqlite";
    }

    @Override
    String url() {
        return "jdbc:sqlite:" + directory.resolve("shop.db") + "?busy_timeout=100";
    }

    @Test
    void theStatementsAreThoseOfEverySdk() throws IOException {
        try (InputStream copy = Flow.class.getResourceAsStream("internal/steps.json")) {
            assertEquals(Environment.read("../sql/steps.json"), new String(copy.readAllBytes(), UTF_8));
        }
    }
}
