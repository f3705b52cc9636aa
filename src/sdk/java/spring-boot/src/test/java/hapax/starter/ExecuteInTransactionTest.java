package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.HapaxClient;
import hapax.InDoubtException;
import hapax.MismatchException;
import hapax.NothingHappenedException;
import hapax.TryAgainException;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** {@code execute} inside a transaction that its caller has opened, judged by the rows and the bank's charges. */
@Timeout(120)
class ExecuteInTransactionTest {
    private static ConfigurableApplicationContext context;
    private static JdbcTemplate database;
    private static TransactionTemplate transaction;

    private final String key = UUID.randomUUID().toString();

    @BeforeAll
    static void start() {
        context = Apps.of(Apps.All.class).run();
        database = context.getBean(JdbcTemplate.class);
        transaction = context.getBean(TransactionTemplate.class);
        database.execute("CREATE TABLE IF NOT EXISTS credits (key text)");
    }

    @AfterAll
    static void stop() {
        context.close();
    }

    private String execute(Runnable work) {
        return context.getBean(HapaxClient.class).once("op", key, 1, String.class).execute(execution -> {
            work.run();
            return "credited";
        }).value();
    }

    private void insert() {
        database.update("INSERT INTO credits VALUES (?)", key);
    }

    private void assertEnd(String state, int rows) {
        assertEquals(List.of(state, rows), List.of(Apps.state(context, key),
                database.queryForObject("SELECT count(*) FROM credits WHERE key = ?", Integer.class, key)));
    }

    private static void rolledBack(Runnable steps) {
        transaction.executeWithoutResult(status -> {
            steps.run();
            status.setRollbackOnly();
        });
    }

    @Test
    void aRowThatIsRolledBackIsNotReplayedAsCredited() {
        rolledBack(() -> execute(this::insert));
        assertThrows(InDoubtException.class, () -> execute(this::insert));
        assertEnd("in_doubt", 0);
    }

    @Test
    void norIsOneOnAConnectionThatTheWorkHadAlready() {
        rolledBack(() -> database.execute((ConnectionCallback<String>) connection -> execute(() -> Assertions.assertDoesNotThrow(
                () -> connection.createStatement().execute("INSERT INTO credits VALUES ('" + key + "')")))));
        assertEnd("in_doubt", 0);
    }

    @Test
    void norIsWorkThatWasQueuedForTheCommit() {
        rolledBack(() -> execute(() -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                Apps.run(key);
            }
        })));
        assertEnd("in_doubt", 0);
    }

    @Test
    @Timeout(20)
    void aCommitIsReplayedAlsoWithinItsTransaction() {
        transaction.executeWithoutResult(status -> {
            assertEquals(List.of("credited", "credited"), List.of(execute(this::insert), execute(this::insert)));
            assertThrows(MismatchException.class,
                    () -> context.getBean(HapaxClient.class).once("op", key, 2, String.class).execute(execution -> "other"));
        });
        assertEquals("credited", execute(this::insert));
        assertEnd("completed", 1);
    }

    @Test
    void aChargeOutsideTheDatabaseOutlivesTheRollback() {
        Runnable order = () -> {
            insert();
            execute(() -> Apps.run(key));
        };
        rolledBack(order);
        transaction.executeWithoutResult(status -> order.run());
        assertEquals(1, Apps.runs(key));
        assertEnd("completed", 1);
    }

    @Test
    void aReadOnlyTransactionDoesNotCount() {
        var reading = new TransactionTemplate(transaction.getTransactionManager());
        reading.setReadOnly(true);
        reading.executeWithoutResult(status -> {
            execute(() -> database.execute("SELECT 1"));
            status.setRollbackOnly();
        });
        assertEnd("completed", 0);
    }

    @Test
    void nothingHappenedReleasesOnlyIfTheRowIsRolledBack() {
        Runnable refused = () -> assertThrows(TryAgainException.class, () -> execute(() -> {
            insert();
            throw new NothingHappenedException("the bank is busy");
        }));
        rolledBack(refused);
        assertEnd("open", 0);
        transaction.executeWithoutResult(status -> refused.run());
        assertEnd("in_doubt", 1);
    }
}
