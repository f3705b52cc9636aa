package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.InFlightException;
import hapax.TryAgainException;
import hapax.UnrecordedException;
import hapax.spring.Idempotent;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

@Timeout(120)
class TransactionsTest {
    private static ConfigurableApplicationContext context;
    private static Service service;
    private static JdbcTemplate database;
    private static TransactionTemplate outer;

    private final String key = UUID.randomUUID().toString();

    interface Step {
        void run() throws IOException;
    }

    static class Service {
        @Transactional
        @Idempotent(operation = "op", key = "#key", compare = "1", retryable = IOException.class)
        public int charge(String key, Step then) throws IOException {
            return insert(key, then);
        }

        private static int insert(String key, Step then) throws IOException {
            database.update("INSERT INTO rows VALUES (?)", key);
            then.run();
            return 7;
        }

        @Transactional
        @Idempotent(operation = "op", key = "#key", compare = "1", onlyDatabase = true)
        public int book(String key, Step then) throws IOException {
            return insert(key, then);
        }

        @Transactional(propagation = Propagation.REQUIRES_NEW)
        @Idempotent(operation = "op", key = "#key", onlyDatabase = true)
        public void bookApart(String key) throws IOException {
            insert(key, () -> {});
        }

        @Transactional(propagation = Propagation.MANDATORY)
        @Idempotent(operation = "op", key = "#key")
        public void needsTransaction(String key) {}

        @Idempotent(operation = "op", key = "#key", onlyDatabase = true)
        public void lacksTransaction(String key) throws IOException {
            insert(key, () -> {});
        }

        @Idempotent(operation = "op", key = "#key", compare = "1")
        public void delegate(String key, Step step) throws IOException {
            step.run();
        }
    }

    @BeforeAll
    static void start() {
        context = Apps.of(Apps.All.class, Service.class).run();
        service = context.getBean(Service.class);
        database = context.getBean(JdbcTemplate.class);
        outer = context.getBean(TransactionTemplate.class);
        database.execute("CREATE TABLE IF NOT EXISTS rows (key text UNIQUE DEFERRABLE INITIALLY DEFERRED)");
    }

    @AfterAll
    static void stop() {
        context.close();
    }

    private void assertEnd(String state, int rows) {
        assertEquals(List.of(state, rows), List.of(Apps.state(context, key),
                database.queryForObject("SELECT count(*) FROM rows WHERE key = ?", Integer.class, key)));
    }

    private static void inTransaction(int propagation, boolean commits, Step step) {
        new TransactionTemplate(outer.getTransactionManager(), new DefaultTransactionDefinition(propagation)).execute(status -> {
            Assertions.assertDoesNotThrow(step::run);
            if (!commits) {
                status.setRollbackOnly();
            }
            return null;
        });
    }

    private static void inOuter(boolean commits, Step step) {
        inTransaction(TransactionDefinition.PROPAGATION_REQUIRED, commits, step);
    }

    private static void crash() {
        throw new IllegalStateException("broken");
    }

    private static void refuseConnection() throws IOException {
        throw new IOException("refused");
    }

    private static void rollBack() {
        TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
    }

    private static void swallowAnError() {
        assertThrows(DataAccessException.class, () -> database.execute("SELECT 1 / 0"));
    }

    @Test
    void aCommitIsReplayed() throws IOException {
        assertEquals(List.of(7, 7), List.of(service.charge(key, () -> {}), service.charge(key, TransactionsTest::crash)));
        assertEnd("completed", 1);
    }

    @Test
    void aCommitNeverReleases() {
        assertThrows(UnrecordedException.class, () -> service.charge(key, TransactionsTest::refuseConnection));
        assertEnd("in_doubt", 1);
    }

    @Test
    void aRollbackIsNoSuccess() {
        assertThrows(UnrecordedException.class, () -> service.charge(key, TransactionsTest::rollBack));
        assertEnd("in_doubt", 0);
    }

    @Test
    void norIsOneOfAnotherBean() {
        assertThrows(UnrecordedException.class, () -> service.delegate(key, () -> inOuter(false, () -> {})));
        assertEnd("in_doubt", 0);
    }

    @Test
    void norIsACommitThatPostgreSqlTurnsIntoOne() {
        assertThrows(UnrecordedException.class, () -> service.charge(key, TransactionsTest::swallowAnError));
        assertEnd("in_doubt", 0);
    }

    @Test
    void aRollbackIsNoProof() {
        assertThrows(IllegalStateException.class, () -> service.charge(key, TransactionsTest::crash));
        assertEnd("in_doubt", 0);
    }

    @Test
    void unlessTheDatabaseIsTheOnlyEffect() throws IOException {
        assertThrows(IllegalStateException.class, () -> service.book(key, TransactionsTest::crash));
        assertThrows(TryAgainException.class, () -> service.book(key, TransactionsTest::rollBack));
        assertThrows(DataAccessException.class, () -> service.book(key, () -> database.update("INSERT INTO rows VALUES (?)", key)));
        inOuter(false, () -> service.book(key, () -> {}));
        service.book(key, () -> {});
        assertEnd("completed", 1);
    }

    @Test
    void aCommitWithoutAnAnswerLeavesDoubt() {
        assertThrows(RuntimeException.class, () -> service.book(key, () -> {
            int backend = database.queryForObject("SELECT pg_backend_pid()", Integer.class);
            CompletableFuture.runAsync(() -> database.execute("SELECT pg_terminate_backend(" + backend + ", 60000)")).join();
        }));
        assertEnd("in_doubt", 0);
    }

    @Test
    void anInnerCommitOutlivesTheRollback() {
        assertThrows(IllegalStateException.class, () -> service.book(key, () -> {
            service.bookApart(key + "-fee");
            crash();
        }));
        assertEnd("in_doubt", 0);
    }

    @Test
    void aMethodThatWasNotEnteredReleases() {
        assertThrows(IllegalTransactionStateException.class, () -> service.needsTransaction(key));
        assertThrows(IllegalStateException.class, () -> service.lacksTransaction(key));
        assertEnd("open", 0);
    }

    @Test
    @Timeout(20)
    void inAnOpenTransactionASuccessWaitsForTheCommitAndACopyDoesNotWait() {
        inOuter(true, () -> {
            service.charge(key, () -> {});
            assertThrows(InFlightException.class, () -> service.charge(key, () -> {}));
            inTransaction(TransactionDefinition.PROPAGATION_NESTED, false, () -> {});
        });
        assertEnd("completed", 1);
    }

    @Test
    void anOuterRollbackIsNoSuccess() {
        inOuter(false, () -> service.charge(key, () -> {}));
        assertEnd("in_doubt", 0);
    }

    @Test
    void norIsOneToAnEarlierSavepoint() {
        inOuter(true, () -> inTransaction(TransactionDefinition.PROPAGATION_NESTED, false, () -> service.charge(key, () -> {})));
        assertEnd("in_doubt", 0);
    }

    @Test
    void anOuterCommitNeverReleases() {
        inOuter(true, () -> assertThrows(IOException.class, () -> service.charge(key, TransactionsTest::refuseConnection)));
        assertEnd("in_doubt", 1);
    }

    @Test
    void aTransactionOfItsOwnDoesNotFollowTheOuterOne() {
        inOuter(false, () -> service.bookApart(key));
        assertEnd("completed", 1);
    }
}
