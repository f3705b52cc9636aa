package hapax.internal;

import hapax.Database;
import hapax.InFlightException;
import hapax.MismatchException;
import hapax.Reply;
import hapax.internal.Sql.Fault;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * One attempt at a transaction. It first inserts a row under its step's key, and stores its outcome there before it commits.
 *
 * <p>The row is the witness (F5). Whoever finds it uses its outcome, and a refusal commits a row too (F6).
 */
public final class StepRow {
    private static final int TRIES_MAX = 8;
    private static final long BACKOFF_MS = 10;

    /** Gives the end of a success. */
    public interface Work {
        Reply run(Connection connection) throws Exception;
    }

    /** Rolls a transaction back. Its end is null if the row was there. */
    private static final class Undo extends Exception {
        private static final long serialVersionUID = 1;

        final Reply end;

        Undo(Reply end) {
            super(null, null, false, false);
            this.end = end;
        }
    }

    private final Database database;
    private final Lease lease;
    private final String stepKey;
    private final String fingerprint;
    private final long keepMs;
    private final Function<Throwable, Optional<Reply>> verdict;
    private final Probe probe;
    private boolean mayHaveCommitted;
    private boolean hasWorked;
    private boolean wasInterrupted;
    private Exception cause;

    /** {@code verdict} gives the end for an exception that says how the work has ended. */
    public StepRow(Database database, Lease lease, String stepKey, Function<Throwable, Optional<Reply>> verdict, Probe probe) {
        Reply flow = lease.grant().object("flow").orElseThrow();
        this.database = database;
        this.lease = lease;
        this.stepKey = stepKey;
        fingerprint = flow.text("fingerprint").orElseThrow();
        keepMs = flow.number("keep_rows_ms").orElseThrow();
        this.verdict = verdict;
        this.probe = probe;
    }

    /** The exception behind a refusal or a failure, or null. */
    public Exception cause() {
        return cause;
    }

    /**
     * Returns the end of the step.
     *
     * @throws InFlightException if it is unknown whether the transaction has committed
     * @throws MismatchException if the row is of another request
     * @throws IllegalStateException if the row was committed without an outcome, so that a part of its work may have been
     */
    public Reply run(Work work) {
        try {
            return retry(work);
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private Reply retry(Work work) {
        Reply refusal = null;
        for (int tries = 0; tries < TRIES_MAX && !wasInterrupted; tries++) {
            try {
                return commit(work, refusal);
            } catch (Undo undo) {
                if (undo.end == null) {
                    mayHaveCommitted = true; // Some attempt has, so a failure to read its row proves nothing.
                    Optional<Reply> found = find();
                    if (found.isPresent()) {
                        return found.get();
                    }
                    pause(tries);
                } else if (Ends.failure(undo.end).isPresent()) {
                    return unlessFound(undo.end);
                } else {
                    refusal = undo.end;
                }
            } catch (Exception e) {
                cause = refusal == null ? e : cause;
                if (!mayHaveCommitted && Sql.fault(e) != Fault.COLLISION) {
                    return unlessFound(threw(e));
                }
                pause(tries);
            }
        }

        if (mayHaveCommitted) {
            throw Replies.unfinished("it is unknown whether its transaction has committed", cause);
        }
        return Ends.nothingHappened(wasInterrupted ? "its thread was interrupted" : "the transaction met other ones too often");
    }

    private void pause(int tries) {
        try {
            TimeUnit.MILLISECONDS.sleep(ThreadLocalRandom.current().nextLong(BACKOFF_MS << tries));
        } catch (InterruptedException e) {
            wasInterrupted = true;
        }
    }

    private Reply commit(Work work, Reply refusal) throws Exception {
        try (Database.Open transaction = database.begin()) {
            insert(transaction.connection(), refusal);
            Reply end = refusal == null ? doWork(transaction, work) : refusal;
            probe.reach("before the commit");
            try {
                transaction.commit();
            } catch (SQLException | RuntimeException e) {
                Fault fault = Sql.fault(e);
                if (fault == Fault.CONSTRAINT || fault == Fault.DUPLICATE) { // A deferred one.
                    throw undo(e);
                }
                mayHaveCommitted |= fault != Fault.COLLISION;
                throw e;
            }
            return end;
        }
    }

    private void insert(Connection connection, Reply refusal) throws SQLException, Undo {
        boolean mayBeLocked = lease.attempt() > 1 || mayHaveCommitted; // By a frozen holder.
        if (mayBeLocked) {
            Sql.setWait(connection, "limit_wait", lease.grant().number("lease_ms").orElseThrow());
        }
        try {
            String outcome = refusal == null ? null : Json.write(refusal.members());
            Sql.update(connection, "insert", stepKey, fingerprint, outcome, flow(), keepMs, System.currentTimeMillis() + keepMs);
        } catch (SQLException e) {
            if (mayBeLocked) {
                restoreWaitAfter(e, connection);
            }
            switch (Sql.fault(e)) {
                case DUPLICATE -> throw new Undo(null);
                case NO_TABLE -> throw new Undo(Ends.nothingHappened(
                        "the table hapax_steps is missing: `hapax sql " + Sql.dialect(connection) + "` prints it"));
                default -> throw e;
            }
        }

        mayHaveCommitted = false;
        if (mayBeLocked) {
            Sql.setWait(connection, "restore_wait", 0);
        }
    }

    /** MySQL keeps the limit for the session. PostgreSQL refuses this, and its rollback restores the limit. */
    private static void restoreWaitAfter(SQLException failure, Connection connection) {
        try {
            Sql.setWait(connection, "restore_wait", 0);
        } catch (SQLException e) {
            failure.addSuppressed(e);
        }
    }

    /** The record that {@link Pruning} asks about. */
    private String flow() {
        var flow = new LinkedHashMap<String, Object>();
        flow.put("tenant", lease.address().tenant());
        flow.put("operation", lease.address().operation());
        flow.put("key", Text.base64(lease.key().bytes()));
        flow.put("revision", lease.revision().isPresent() ? Long.toString(lease.revision().getAsLong()) : null);
        return Json.write(flow);
    }

    private Reply doWork(Database.Open transaction, Work work) throws Exception {
        hasWorked = true;
        var lent = new LentConnection(transaction.connection());
        Reply end;
        try {
            end = work.run(lent.view());
            transaction.flush();
        } catch (Exception e) {
            wasInterrupted |= e instanceof InterruptedException;
            if (Sql.fault(e) == Fault.COLLISION) {
                throw e;
            }
            Undo undo = undo(e);
            throw lent.isMisused() ? new Undo(Ends.nothingHappened(LentConnection.REFUSAL)) : undo;
        } finally {
            lent.takeBack();
        }

        if (lent.isMisused()) {
            throw new Undo(Ends.nothingHappened(LentConnection.REFUSAL));
        } else if (Ends.isOmitted(end)) {
            throw new Undo(Ends.nothingHappened("its result is too large, or has no stored form: return an id"));
        } else if (Sql.update(transaction.connection(), "store", Json.write(end.members()), stepKey) != 1) {
            throw new Undo(Ends.nothingHappened("the work has rolled its transaction back"));
        }
        return end;
    }

    private Undo undo(Exception thrown) {
        cause = thrown;
        return new Undo(verdict.apply(thrown).orElseGet(() -> threw(thrown)));
    }

    private static Reply threw(Exception thrown) {
        return Ends.nothingHappened("it threw " + thrown.getClass().getName()); // Not its message, which may hold secrets.
    }

    /** The work may have committed by a statement of its own, or another attempt may have since the rollback. */
    private Reply unlessFound(Reply end) {
        return hasWorked ? find().orElse(end) : end;
    }

    /** Empty also if the row cannot be read. */
    private Optional<Reply> find() {
        List<String[]> rows;
        try (Database.Open transaction = database.begin()) {
            rows = Sql.query(transaction.connection(), "read", stepKey);
        } catch (SQLException | RuntimeException e) {
            cause = cause == null ? e : cause;
            return Optional.empty();
        }

        return rows.stream().findFirst().map(row -> {
            String name = "the row " + stepKey + " of hapax_steps";
            if (!row[0].equals(fingerprint)) {
                throw new MismatchException(new Reply(Map.of("reply", "mismatch", "definite", true, "fields", List.of(),
                        "detail", name + " is of another request with this key")));
            } else if (row[1] == null) {
                throw new IllegalStateException(name + " has no outcome, since its work has committed itself");
            }
            return new Reply(Json.object(Json.parse(row[1])));
        });
    }
}
