package hapax;

import static java.util.Objects.requireNonNull;

import hapax.internal.Check;
import java.lang.reflect.Type;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * The options of one effect outside the application's database. Nothing happens before {@link #call} or {@link #perform}.
 * Without {@link #repeatWithin} and {@link #lookup}, an unknown outcome leaves the flow in doubt at this step.
 */
public final class Step<T> {
    /** The work of a step gets the step's key, and that of a transaction its connection. */
    @FunctionalInterface
    public interface Work<I, T, E extends Exception> {
        T call(I input) throws E;
    }

    /** Work without a result. */
    @FunctionalInterface
    public interface Action<I, E extends Exception> {
        void perform(I input) throws E;
    }

    /** Asks the provider what became of a step. It answers as a {@link Recovery} does. */
    @FunctionalInterface
    public interface Lookup<T> {
        Optional<? extends T> find(String stepKey) throws Exception;
    }

    private final Journal journal;
    private final String name;
    private final Type type;
    private final Map<String, Object> options = new HashMap<>();
    private Predicate<Exception> rejected = StepCodec.NONE;
    private Predicate<Exception> retryable = StepCodec.NONE;
    private Lookup<T> lookup;

    Step(Journal journal, String name, Type type) {
        this.journal = journal;
        this.name = name;
        this.type = type;
    }

    /**
     * After an unknown outcome the step runs again, with the same key.
     *
     * @param window from its first begin; shorter than the provider's memory, by the time that a call can be on its way
     */
    public Step<T> repeatWithin(Duration window) {
        journal.check(() -> options.put("repeat_within_ms", Check.millis("repeatWithin", window)));
        return this;
    }

    /**
     * After an unknown outcome the provider is asked.
     *
     * @param after the time after which a call can no longer take effect
     */
    public Step<T> lookup(Duration after, Lookup<T> ask) {
        journal.check(() -> {
            options.put("lookup_after_ms", Check.millis("after", after));
            lookup = requireNonNull(ask, "lookup");
        });
        return this;
    }

    /** Adds exceptions that are final refusals: only answers that the provider saves under the key. */
    public Step<T> rejected(Class<? extends Exception> kind) {
        return rejected(kind::isInstance);
    }

    /** The same, by a predicate. */
    public Step<T> rejected(Predicate<? super Exception> test) {
        rejected = rejected.or(test);
        return this;
    }

    /** Adds exceptions that prove that this call had no effect. */
    public Step<T> retryable(Class<? extends Exception> kind) {
        return retryable(kind::isInstance);
    }

    /** The same, by a predicate. */
    public Step<T> retryable(Predicate<? super Exception> test) {
        retryable = retryable.or(test);
        return this;
    }

    /**
     * Calls the work with the step's key, or returns what it returned before. Both give the result as it is stored.
     *
     * @throws RejectedException if it was refused, now or earlier
     * @throws TryAgainException if nothing happened; the flow may take another step instead
     * @throws E if its outcome is unknown; no other step can follow
     */
    public <E extends Exception> T call(Work<String, ? extends T, E> work) throws E {
        journal.check(() -> requireNonNull(work, "work"));
        return journal.step(name, options, journal.codec(type, rejected, retryable), lookup, work);
    }

    /** The same, for work without a result. */
    public <E extends Exception> void perform(Action<String, E> action) throws E {
        journal.check(() -> requireNonNull(action, "action"));
        call(stepKey -> {
            action.perform(stepKey);
            return null;
        });
    }
}
