package hapax;

import hapax.internal.Lease;
import java.time.Instant;
import java.util.Optional;
import javax.sql.DataSource;

/**
 * One attempt at a flow, and its steps. They run one after another, in the same order in every attempt.
 * A name has 1 to 64 of {@code A-Z a-z 0-9 . _ - : /}, and comes once in a flow.
 */
public final class Run {
    /** Has no effect. */
    @FunctionalInterface
    public interface Read<T> {
        T call() throws Exception;
    }

    private final Journal journal;
    private final Lease lease;
    private final String caller;

    Run(Journal journal, Lease lease, String caller) {
        this.journal = journal;
        this.lease = lease;
        this.caller = caller;
    }

    /** Describes an effect outside the application's database. */
    public <T> Step<T> step(String name, Class<T> result) {
        return new Step<>(journal, name, result);
    }

    /** The same, for a generic result. */
    public <T> Step<T> step(String name, TypeRef<T> result) {
        return new Step<>(journal, name, result.type());
    }

    /** The same, for {@link Step#perform}. */
    public Step<Object> step(String name) {
        return step(name, Object.class);
    }

    /** Describes a transaction. */
    public <T> Transaction<T> transaction(String name, DataSource source, Class<T> result) {
        return transaction(name, Database.of(source), result);
    }

    /** The same, for a generic result. */
    public <T> Transaction<T> transaction(String name, DataSource source, TypeRef<T> result) {
        return transaction(name, Database.of(source), result);
    }

    /** The same, for {@link Transaction#perform}. */
    public Transaction<Object> transaction(String name, DataSource source) {
        return transaction(name, source, Object.class);
    }

    /** Describes a transaction that a framework manages. */
    public <T> Transaction<T> transaction(String name, Database database, Class<T> result) {
        return new Transaction<>(journal, name, database, result);
    }

    /** The same, for a generic result. */
    public <T> Transaction<T> transaction(String name, Database database, TypeRef<T> result) {
        return new Transaction<>(journal, name, database, result.type());
    }

    /** The same, for {@link Transaction#perform}. */
    public Transaction<Object> transaction(String name, Database database) {
        return transaction(name, database, Object.class);
    }

    /**
     * Gets a value that may change, such as a price, the time or a random id. Once a later step has begun, each attempt gets the
     * same one.
     *
     * @throws TryAgainException if the work fails
     */
    public <T> T read(String name, Class<T> result, Read<? extends T> work) {
        return journal.read(name, journal.codec(result, StepCodec.NONE, StepCodec.NONE), work);
    }

    /** The same, for a generic result. */
    public <T> T read(String name, TypeRef<T> result, Read<? extends T> work) {
        return journal.read(name, journal.codec(result.type(), StepCodec.NONE, StepCodec.NONE), work);
    }

    public String tenant() {
        return lease.address().tenant();
    }

    public Key key() {
        return lease.key();
    }

    /** That of the request whose key the flow has taken, also in a worker. */
    public Optional<String> caller() {
        return Optional.ofNullable(caller);
    }

    /** When the flow was first granted. By this, new code can tell old flows. */
    public Instant started() {
        return Instant.ofEpochMilli(lease.grant().object("flow").flatMap(flow -> flow.number("started_ms")).orElseThrow());
    }

    /** As {@link Execution#token}. */
    public long token() {
        return lease.token();
    }

    /** Counts from 1. */
    public long attempt() {
        return lease.attempt();
    }

    /** Whether the lease is over, so that a long step must stop. */
    public boolean isLost() {
        return lease.isLost();
    }
}
