package hapax.flows;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import hapax.Database;
import hapax.Executed;
import hapax.Flow;
import hapax.InFlightException;
import hapax.Key;
import hapax.MismatchException;
import hapax.Once;
import hapax.RejectException;
import hapax.RejectedException;
import hapax.Step;
import hapax.TryAgainException;
import hapax.Verb;
import hapax.internal.Pruning;
import hapax.internal.spring.SpringDatabase;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** What must hold in each database. */
abstract class TransactionChecks extends InDatabase {
    private Flow<String, Object> transaction(Step.Work<Connection, Object, ?> work) {
        return transaction(Database.of(source), work);
    }

    private Flow<String, Object> transaction(Database database, Step.Work<Connection, Object, ?> work) {
        return flow((_, run) -> run.transaction("book", database).rejected(IOException.class).call(work));
    }

    private Once<String> oneStep(Object request) {
        return client.once("pay", "k", request, String.class).transaction(source);
    }

    /** The record is gone, as after a loss, and only the row knows of the run. */
    private void loseRecord() {
        client.call(Verb.FORGET, "pay", Key.of("k"), Map.of("token", row("k").token(), "mode", "reset", "reason", "a test"));
    }

    /** Its first commit fails, before or after it has reached the database. After that, it is away while {@code isAway}. */
    private Database withLostCommit(boolean commits, AtomicBoolean isAway) {
        var isLost = new AtomicBoolean();
        return () -> {
            if (isLost.get() && isAway.get()) {
                throw new SQLException("no connection", "08001");
            }
            Database.Open open = Database.of(source).begin();
            return new Database.Open() {
                @Override
                public Connection connection() {
                    return open.connection();
                }

                @Override
                public void commit() throws SQLException {
                    if (commits || isLost.get()) {
                        open.commit();
                    }
                    if (!isLost.getAndSet(true)) {
                        open.connection().close();
                        throw new SQLException("the connection broke", "08006");
                    }
                }

                @Override
                public void close() {
                    open.close();
                }
            };
        };
    }

    @Test
    void aFailureIsRolledBackAndRunsAgain() throws SQLException {
        var flow = transaction(connection -> {
            book(connection, "a");
            failOnce();
            return "booked";
        });
        assertInstanceOf(TryAgainException.class, assertThrows(InFlightException.class, () -> flow.execute("k")).getCause());
        assertEquals(List.of(), booked());
        assertEquals(List.of("booked", List.of("a")), List.of(flow.execute("k").value(), booked()));
    }

    @Test
    void aRefusalRollsBackAndCommitsItsRow() throws SQLException {
        assertThrows(RejectedException.class, () -> transaction(connection -> {
            throw new IOException(book(connection, "a"));
        }).execute("k"));
        loseRecord();
        var refusal = assertThrows(RejectedException.class, () -> transaction(_ -> fail()).execute("k"));
        assertEquals(Map.of("error", "IOException", "message", "a"), refusal.result().orElseThrow().as(Object.class));
        assertEquals(List.of(), booked());
    }

    @Test
    void aCommitWhoseAnswerIsLostCommitsOnce() throws SQLException {
        for (boolean commits : List.of(true, false)) {
            var flow = transaction(withLostCommit(commits, new AtomicBoolean()), connection -> book(connection, "" + commits));
            assertEquals("" + commits, flow.execute("" + commits).value());
        }
        assertEquals(List.of("false", "true"), booked());
    }

    @Test
    void noFallbackFollowsACommitThatMayHaveHappened() throws SQLException {
        var isAway = new AtomicBoolean(true);
        Database database = withLostCommit(true, isAway);
        var flow = flow((_, run) -> {
            try {
                return run.transaction("book", database).call(connection -> book(connection, "a"));
            } catch (RuntimeException e) {
                return run.step("fallback").call(effects::add);
            }
        });
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        isAway.set(false);
        assertEquals(List.of("a", List.of("a"), List.of()), List.of(flow.execute("k").value(), booked(), effects));
    }

    @Test
    void serializableTransactionsThatCollideAllCommitOnce() throws SQLException {
        DataSource serializable = new DelegatingDataSource(source) {
            @Override
            public Connection getConnection() throws SQLException {
                Connection connection = super.getConnection();
                connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
                return connection;
            }
        };
        var haveRead = new CountDownLatch(dialect().equals("sqlite") ? 1 : 2); // SQLite has one writer at a time.
        var tries = new AtomicInteger();
        var flow = transaction(Database.of(serializable), connection -> {
            tries.incrementAndGet();
            String count = sql(connection, "SELECT COUNT(*) FROM ledger").getFirst();
            haveRead.countDown();
            haveRead.await();
            return book(connection, count);
        });
        Stream.of("a", "b").map(key -> CompletableFuture.runAsync(() -> flow.execute(key), THREADS)).toList()
                .forEach(CompletableFuture::join);
        assertEquals(List.of("0", "1"), booked());
        assertTrue(tries.get() > 2 || dialect().equals("sqlite"));
    }

    @Test
    void aHolderThatWakesAfterARefusalCommitsNothing() throws SQLException {
        var old = transaction(connection -> book(connection, "old"));
        var freezer = new Freezer("before book");
        old.probe(freezer);
        CompletableFuture<?> first = CompletableFuture.runAsync(() -> old.execute("k"), THREADS);
        lapse(freezer.frozen.join());
        assertThrows(RejectedException.class, () -> transaction(_ -> {
            throw new RejectException("no");
        }).execute("k"));

        freezer.woken.complete(null);
        assertThrows(CompletionException.class, first::join);
        assertEquals(List.of(), booked());
    }

    @Test
    void aSuccessorWaitsALeaseForAFrozenHoldersLockAndThenUsesItsRow() throws SQLException {
        var old = transaction(connection -> book(connection, "old"));
        var freezer = new Freezer("before the commit");
        old.probe(freezer);
        CompletableFuture<?> first = CompletableFuture.runAsync(() -> old.execute("k"), THREADS);
        lapse(freezer.frozen.join());
        var successor = builder().lease(Duration.ofSeconds(1))
                .define((_, run) -> run.transaction("book", source).call(connection -> book(connection, "new")));
        assertThrows(InFlightException.class, () -> successor.execute("k"));

        freezer.woken.complete(null);
        first.exceptionally(_ -> null).join();
        assertEquals(List.of("old", List.of("old")), List.of(successor.execute("k").value(), booked()));
    }

    @Test
    void theWorkCannotEndItsTransaction() throws SQLException {
        List<Step.Action<Connection, SQLException>> ends =
                List.of(Connection::commit, Connection::rollback, connection -> connection.setAutoCommit(true));
        for (var end : ends) {
            var unfinished = assertThrows(InFlightException.class, () -> transaction(connection -> {
                book(connection, "a");
                return assertThrows(IllegalStateException.class, () -> end.perform(connection)).getMessage();
            }).execute("k"));
            assertTrue(unfinished.getCause().getMessage().contains("must not commit"));
        }
        assertEquals(List.of(), booked());
    }

    @Test
    void aRowThatTheWorkHasCommittedItselfBlocksTheFlow() {
        assertThrows(InFlightException.class, () -> transaction(connection -> {
            sql(connection, "COMMIT");
            throw new IllegalStateException();
        }).execute("k"));
        assertTrue(isBlocked("k"));
    }

    @Test
    void aResultThatCannotBeStoredOrAnErrorIsRolledBack() throws SQLException {
        assertThrows(InFlightException.class, () -> transaction(connection -> book(connection, "a").repeat(300_000)).execute("k"));
        assertThrows(LinkageError.class, () -> transaction(connection -> {
            throw new LinkageError(book(connection, "b"));
        }).execute("k"));
        assertEquals(List.of(), booked());
        assertEquals("c", transaction(connection -> book(connection, "c")).execute("k").value());
    }

    @Test
    void aMissingTableNamesTheCommand() throws SQLException {
        sql("DROP TABLE hapax_steps");
        var failure = assertThrows(TryAgainException.class, () -> oneStep(1).execute(_ -> fail()));
        assertTrue(failure.getMessage().contains("`hapax sql " + dialect() + "`"), failure.getMessage());
    }

    @Test
    void oneTransactionNeedsNoFlow() throws SQLException {
        var failure = assertThrows(TryAgainException.class, () -> oneStep(1).execute(execution -> {
            book(execution.connection(), "a");
            return sql(execution.connection(), "INSERT INTO ledger VALUES ('b', -1)").toString();
        }));
        assertInstanceOf(SQLException.class, failure.getCause());
        assertEquals("c", oneStep(1).execute(execution -> book(execution.connection(), "c")).value());
        assertTrue(oneStep(1).execute(_ -> fail()).replayed());

        loseRecord();
        assertThrows(MismatchException.class, () -> oneStep(2).execute(_ -> fail()));
        Executed<String> found = oneStep(1).execute(_ -> fail());
        assertEquals(List.of("c", List.of("c")), List.of(found.value(), booked()));
    }

    @Test
    void aRowIsPrunedAWholeMemoryAfterItsFlowHasEnded() throws SQLException {
        var flow = flow((key, run) -> {
            run.transaction("book", source).perform(connection -> book(connection, key));
            failOnce();
            return key;
        });
        assertThrows(InFlightException.class, () -> flow.execute("unfinished"));
        flow.execute("ended");
        assertEquals(0, client.prune(source));

        long keepMs = Long.parseLong(sql("SELECT keep_ms FROM hapax_steps").getFirst());
        long nowMs = System.currentTimeMillis();
        Database database = Database.of(source);
        assertEquals(0, Pruning.run(client.core(), database, nowMs + keepMs));
        assertEquals(0, Pruning.run(client.core(), database, nowMs + 2 * keepMs - 1));
        assertEquals(1, Pruning.run(client.core(), database, nowMs + 2 * keepMs));

        flow.execute("unfinished");
        assertEquals(0, Pruning.run(client.core(), database, nowMs + 3 * keepMs));
        assertEquals(1, Pruning.run(client.core(), database, nowMs + 4 * keepMs));
    }

    @Test
    void springsTemplatesJoinTheTransactionOfAStep() throws SQLException {
        var manager = new JdbcTransactionManager(source);
        var template = new TransactionTemplate(manager);
        var rollsBack = new AtomicBoolean(true);
        var flow = transaction(new SpringDatabase(manager, source), _ -> template.execute(status -> {
            if (rollsBack.getAndSet(false)) {
                status.setRollbackOnly();
            }
            return new JdbcTemplate(source).update("INSERT INTO ledger VALUES ('a', 1)");
        }));
        assertThrows(IllegalStateException.class, () -> template.execute(_ -> flow.execute("k")));
        assertThrows(InFlightException.class, () -> flow.execute("k"));
        assertEquals(List.of(), booked());
        assertEquals(List.of(1L, List.of("a")), List.of(flow.execute("k").value(), booked()));
    }

    @Test
    void aRowWhoseFlowCannotBeReadIsKeptAndTheOthersArePruned() throws SQLException {
        String other = "{\"tenant\": \"no such tenant!\", \"operation\": \"pay\", \"key\": \"aw==\", \"revision\": null}";
        sql("INSERT INTO hapax_steps VALUES ('a', 'f', '{}', '" + other + "', 1, 1), ('b', 'f', '{}', NULL, 1, 2)");
        assertEquals(1, client.prune(source));
        assertEquals(List.of(other), sql("SELECT flow FROM hapax_steps"));
    }

    @Test
    void oneTransactionThatWasTakenOverDoesNotSayThatNothingHappened() {
        assertThrows(InFlightException.class, () -> oneStep(1).execute(_ -> {
            client.call(Verb.RELEASE, "pay", Key.of("k"), Map.of("token", row("k").token()));
            client.call(Verb.CLAIM, "pay", Key.of("k"), Map.of("request", 1, "transaction", true));
            throw new IOException();
        }));
    }
}
