package hapax;

import java.lang.reflect.Type;
import java.sql.Connection;
import java.util.function.Predicate;

/**
 * The options of a step that commits once in the application's database, and is never in doubt. Nothing happens before
 * {@link #call} or {@link #perform}.
 */
public final class Transaction<T> {
    private final Journal journal;
    private final String name;
    private final Database database;
    private final Type type;
    private Predicate<Exception> rejected = StepCodec.NONE;

    Transaction(Journal journal, String name, Database database, Type type) {
        this.journal = journal;
        this.name = name;
        this.database = database;
        this.type = type;
    }

    /** Adds exceptions that are final refusals. The work is rolled back, and its refusal is committed. */
    public Transaction<T> rejected(Class<? extends Exception> kind) {
        return rejected(kind::isInstance);
    }

    /** The same, by a predicate. */
    public Transaction<T> rejected(Predicate<? super Exception> test) {
        rejected = rejected.or(test);
        return this;
    }

    /**
     * Calls the work within a new transaction, or returns what it returned before. The work must not commit or roll back. It is
     * called again after a deadlock or a serialization failure.
     *
     * @throws RejectedException if it was refused, now or earlier
     * @throws TryAgainException if it was rolled back for any other cause
     */
    public T call(Step.Work<Connection, ? extends T, ?> work) {
        return journal.transaction(name, database, journal.codec(type, rejected, StepCodec.NONE), work);
    }

    /** The same, for work without a result. */
    public void perform(Step.Action<Connection, ?> action) {
        call(connection -> {
            action.perform(connection);
            return null;
        });
    }
}
