package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.NothingHappenedException;
import hapax.UnrecordedException;
import hapax.internal.Check;
import hapax.spring.Idempotent;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.TransactionTemplate;

@Timeout(120)
class HiddenTransactionEndsTest {
    private static ConfigurableApplicationContext context;
    private static Ledger ledger;
    private static JdbcTemplate database;

    private final String key = UUID.randomUUID().toString();

    record Committed(Runnable then) {}

    static class Ledger {
        @Transactional
        public void insert(String key, Runnable then) {
            database.update("INSERT INTO entries VALUES (?)", key);
            then.run();
        }

        @Transactional
        @Idempotent(operation = "op", key = "#key", compare = "1")
        public void book(String key, Runnable then) {
            insert(key, then);
        }

        @Idempotent(operation = "op", key = "#key", compare = "1")
        public void delegate(String key, Runnable steps) {
            steps.run();
        }

        @TransactionalEventListener
        public void on(Committed event) {
            event.then().run();
        }
    }

    @BeforeAll
    static void start() {
        context = Apps.of(Apps.All.class, Ledger.class).run();
        ledger = context.getBean(Ledger.class);
        database = context.getBean(JdbcTemplate.class);
        database.execute("CREATE TABLE IF NOT EXISTS entries (key text)");
    }

    @AfterAll
    static void stop() {
        context.close();
    }

    private int rows() {
        return database.queryForObject("SELECT count(*) FROM entries WHERE key = ?", Integer.class, key);
    }

    private void assertNoSuccessWithoutRow(Runnable call) {
        CompletableFuture.runAsync(call).exceptionally(refusal -> null).join();
        assertNotEquals(List.of("completed", 0), List.of(Apps.state(context, key), rows()));
    }

    private static void afterACommit(ApplicationContext app, Runnable step) {
        app.getBean(TransactionTemplate.class).executeWithoutResult(status -> app.publishEvent(new Committed(step)));
    }

    @Test
    void aLaterCommitOfTheSameMethodDoesNotHideARollback() {
        assertNoSuccessWithoutRow(() -> ledger.delegate(key, () -> {
            ledger.insert(key, () -> TransactionAspectSupport.currentTransactionStatus().setRollbackOnly());
            ledger.insert(key + "-fee", () -> {});
        }));
    }

    private void failAndInsert(String second) {
        Runnable failsOnce = () -> Check.that(Apps.run(key) > 1, "a conflict");
        ledger.delegate(key, () -> {
            assertThrows(RuntimeException.class, () -> ledger.insert(key, failsOnce));
            ledger.insert(second, failsOnce);
        });
    }

    @Test
    void aCallWithOtherArgumentsIsNoRetry() {
        assertThrows(UnrecordedException.class, () -> failAndInsert(key + "-fee"));
        assertEquals("in_doubt", Apps.state(context, key));
    }

    @Test
    void aRetryMakesUpForItsRollback() {
        failAndInsert(key);
        assertEquals(List.of("completed", 1), List.of(Apps.state(context, key), rows()));
    }

    @Test
    void oneTemplateDoesNotMakeUpForAnother() {
        var template = context.getBean(TransactionTemplate.class);
        assertThrows(UnrecordedException.class, () -> ledger.delegate(key, () -> {
            assertThrows(RuntimeException.class, () -> template.executeWithoutResult(status -> database.execute("SELECT 1 / 0")));
            template.executeWithoutResult(status -> database.execute("SELECT 1"));
        }));
    }

    @Test
    void aMethodThatJoinsAFinishedTransactionDoesNotReleaseItsRow() {
        afterACommit(context, () -> ledger.book(key, () -> {
            throw new NothingHappenedException("the bank is busy");
        }));
        afterACommit(context, () -> ledger.book(key, () -> {}));
        assertTrue(rows() <= 1, rows() + " rows");
    }

    @Test
    void norIsItASuccessWithoutOne() {
        try (var app = Apps.of(Apps.All.class, Ledger.class).properties("spring.datasource.hikari.auto-commit=false").run()) {
            Runnable insert = () -> app.getBean(JdbcTemplate.class).update("INSERT INTO entries VALUES (?)", key);
            afterACommit(app, () -> app.getBean(Ledger.class).book(key + "-claim", insert));
            assertNotEquals(List.of("completed", 0), List.of(Apps.state(app, key + "-claim"), rows()));
        }
    }
}
