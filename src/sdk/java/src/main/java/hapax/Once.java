package hapax;

import static java.util.Objects.requireNonNull;

import hapax.internal.Address;
import hapax.internal.Background;
import hapax.internal.Check;
import hapax.internal.Core;
import hapax.internal.Decoder;
import hapax.internal.Failures;
import hapax.internal.Json;
import hapax.internal.Lazy;
import hapax.internal.Log;
import hapax.internal.Progress;
import hapax.internal.QueuedAt;
import hapax.internal.RequestTypes;
import hapax.internal.Resolver;
import hapax.internal.RevisionMembers;
import hapax.internal.Supervisor;
import hapax.internal.Transactions;
import java.lang.reflect.Type;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import javax.sql.DataSource;

/** The options of work that runs once. All are checked before the claim. Like a builder, it belongs to one thread. */
public final class Once<T> {
    private final Core core;
    private final Type type;
    private final Map<String, Object> claim;
    private final RequestTypes types;
    private Address address;
    private long waitMs = 30_000;
    private boolean marks = true;
    private Collection<String> pointers = List.of("");
    private Long retentionMs;
    private Predicate<Exception> rejected = exception -> false;
    private Predicate<Exception> retryable = exception -> false;
    private Recovery<T> recovery;
    private long recoverAfterMs;
    private Supervisor supervisor;
    private Database database;

    Once(Core core, Address address, Object request, Type type) {
        checkResult(core, type);
        Check.that(request != null, "the request is null, so every request with this key would count as the same: "
                + "pass what defines it, or Optional.empty() if nothing does");

        this.core = core;
        this.address = address;
        this.type = type;
        claim = new HashMap<>(core.request(request));
        types = new RequestTypes(request, claim.get("request"));
    }

    static void checkResult(Core core, Type type) {
        Check.that(!Lazy.includes(Decoder.erase(type)),
                type.getTypeName() + " cannot be a result: join or collect it in the work, or use executeAsync");
        core.codec().check(type);
    }

    /** How long to wait while another caller runs it. Default: 30 seconds. */
    public Once<T> waitUpTo(Duration time) {
        waitMs = Check.millis("waitUpTo", time);
        return this;
    }

    /** With false, a failure before {@link Execution#mark} lets the next call run the work. Default: true. */
    public Once<T> mark(boolean beforeWork) {
        marks = beforeWork;
        return this;
    }

    /** How long a dead process holds the key. Default: the policy's. */
    public Once<T> lease(Duration time) {
        return with("lease_ms", Check.millis("lease", time));
    }

    /** How long the result is replayed. Default: the policy's. */
    public Once<T> retention(Duration time) {
        retentionMs = Check.millis("retention", time);
        return this;
    }

    /** Adds exceptions that are final refusals. Their simple class name and their message are stored. */
    public Once<T> rejected(Class<? extends Exception> kind) {
        return rejected(kind::isInstance);
    }

    /** The same, by a predicate. */
    public Once<T> rejected(Predicate<? super Exception> test) {
        rejected = rejected.or(test);
        return this;
    }

    /** Adds exceptions that mean that nothing happened. They release the key, and reach the caller unchanged. */
    public Once<T> retryable(Class<? extends Exception> kind) {
        return retryable(kind::isInstance);
    }

    /** The same, by a predicate. */
    public Once<T> retryable(Predicate<? super Exception> test) {
        retryable = retryable.or(test);
        return this;
    }

    /** Does nothing with true, and refuses false: the exception of a future always leaves doubt. */
    public Once<T> strict(boolean distrustsFutures) {
        Check.that(distrustsFutures, "strict(false) would let one future vouch for the others: remove it. "
                + "If no step had an effect, catch the future's exception and throw NothingHappenedException in the work");
        return this;
    }

    /**
     * Resolves the key if it is in doubt, and with a {@link #revision} only a doubt of that one.
     * It needs the role {@code resolver}.
     *
     * @param after the time in doubt after which the first attempt can no longer take effect
     */
    public Once<T> recover(Duration after, Recovery<T> lookup) {
        recoverAfterMs = Check.millis("after", after);
        recovery = requireNonNull(lookup, "lookup");
        return this;
    }

    /**
     * Declares that the work is one call that gives {@link Execution#stepKey} to its provider. After an unknown outcome, the next
     * call runs it again, and meets no doubt.
     *
     * @param window from the first attempt; shorter than the provider's memory, by the time that a call can be on its way
     */
    public Once<T> repeatWithin(Duration window) {
        return with("repeat_within_ms", Check.millis("repeatWithin", window));
    }

    /**
     * Declares that the work is one transaction, which it gets as {@link Execution#connection}. It commits once, and is never in
     * doubt. Any exception that is no refusal rolls it back, and becomes a {@link TryAgainException}.
     */
    public Once<T> transaction(DataSource source) {
        return transaction(Database.of(source));
    }

    /** The same, for transactions that a framework manages. */
    public Once<T> transaction(Database other) {
        database = requireNonNull(other, "database");
        return with("transaction", true);
    }

    /** Makes the key name an entity that only moves forwards. A revision that it has passed is a {@link SupersededException}. */
    public Once<T> revision(long revision) {
        return with("revision", RevisionMembers.digits("revision", revision));
    }

    /** The revision that the entity must be at, else {@link RevisionConflictException}. It needs a higher {@link #revision}. */
    public Once<T> expect(long current) {
        return with("expect", RevisionMembers.digits("expect", current));
    }

    /** The amount at stake, such as {@code 12.34EUR}, for operators. */
    public Once<T> value(String amount) {
        return with("value", amount);
    }

    /** A note for operators, of up to 256 bytes. */
    public Once<T> label(String text) {
        return with("label", text);
    }

    /** The trace to store with the claim. A valid {@code traceparent} also replaces the client's. */
    public Once<T> trace(String trace) {
        if (Address.validTrace(trace) != null) {
            address = new Address(address.tenant(), address.operation(), address.key(), trace);
        }
        return with("trace", trace);
    }

    /**
     * When the request was first sent, the same for every retry. One that is older than the cluster's memory, or over a minute in
     * the future, is refused.
     */
    public Once<T> firstSent(Instant time) {
        return with("first_sent", time.toString());
    }

    /** Takes that time from the key, which must be a UUID of version 7 or a ULID. It excludes {@link #firstSent} and revisions. */
    public Once<T> firstSentFromKey() {
        return with("first_sent_from", "key");
    }

    /**
     * When a broker got the message that asks for this work. If that is longer ago than the cluster remembers, and the key has no
     * record, the key is in doubt. In a listener of the Spring Boot starter, it defaults to the time of the message.
     */
    public Once<T> queuedAt(Instant time) {
        return with("queued_at_ms", time.toEpochMilli());
    }

    /** Compares only these parts of the request: names, each with a JSON pointer. */
    public Once<T> fields(Map<String, String> pointers) {
        for (String pointer : pointers.values()) {
            String what = "fields of " + address.operation() + " names " + pointer;
            Check.that(!types.canNeverHave(pointer), what + ", which the request's class does not have: check its spelling");
            Log.warningUnlessSeen(Json.has(claim.get("request"), pointer),
                    what + ", which no request has had yet: check its spelling");
        }
        this.pointers = List.copyOf(pointers.values());
        return with("fields", new TreeMap<>(pointers));
    }

    /**
     * For the Spring Boot starter only.
     *
     * @hidden
     */
    public Once<T> supervisor(Supervisor other) {
        supervisor = other;
        return this;
    }

    /**
     * Runs the work in this thread, or returns what it returned before. If the work takes part in an open transaction of Spring,
     * its result is recorded when that commits.
     *
     * @throws E what the work threw; unless that is {@code retryable} or came before the mark, the key is in doubt
     * @throws HapaxException if there is no result; its class says why
     */
    public <E extends Exception> Executed<T> execute(Work<? extends T, E> work) throws E {
        requireNonNull(work, "work");
        return run(attempt(), work);
    }

    /**
     * Like {@link #execute}, for work that returns a future. A thread of the SDK calls the work and waits for that future.
     * A failure of that future leaves doubt. Cancelling the returned future stops nothing: the outcome is still recorded.
     */
    public CompletableFuture<Executed<T>> executeAsync(Work<? extends CompletionStage<? extends T>, ?> work) {
        requireNonNull(work, "work");
        Attempt<T> attempt = attempt();
        var done = new CompletableFuture<Executed<T>>();
        Background.run(() -> {
            try {
                done.complete(run(attempt, execution -> work.run(execution).toCompletableFuture().join()));
            } catch (Throwable e) {
                done.completeExceptionally(Failures.unwrap(e));
            }
        });
        return done;
    }

    private <E extends Exception> Executed<T> run(Attempt<T> attempt, Work<? extends T, E> work) throws E {
        return database == null ? attempt.execute(work) : attempt.hold(new TransactionAttempt<>(core, attempt, database, work));
    }

    /** Makes it the claim of a flow. {@code fingerprint} takes the place of the request, unless it is null. */
    Once<T> asFlow(String fingerprint) {
        Check.that(marks && recovery == null && database == null && !claim.containsKey("repeat_within_ms"),
                "a flow has no mark, recover, repeatWithin or transaction: give each step its own");
        marks = false;
        if (fingerprint != null) {
            with("fingerprint", fingerprint);
        }
        return with("flow", true);
    }

    /** Makes it a worker's claim, which has no request. */
    Once<T> resuming(long token) {
        claim.remove("fingerprint");
        return mark(false).waitUpTo(Duration.ZERO).with("resumes", Long.toString(token));
    }

    /** The members of the claim, with the digest of its request's types. */
    Map<String, Object> members() {
        var members = new HashMap<>(claim);
        types.digest(pointers).ifPresent(digest -> members.put("types", digest));
        return members;
    }

    Attempt.Options options() {
        Resolver resolver = recovery == null ? null : new Resolver(core, recovery, recoverAfterMs, retentionMs, null, type);
        boolean isOneStep = database != null || claim.containsKey("repeat_within_ms"); // Its grant takes the place of the mark.
        return new Attempt.Options(type, waitMs, marks && !isOneStep, retentionMs, rejected, retryable, resolver, supervisor);
    }

    Attempt<T> attempt() {
        core.obligations().requireOpen();
        RevisionMembers.checkExpect(claim);
        if (database != null) {
            Check.that(!claim.containsKey("repeat_within_ms"), "transaction must not be combined with repeatWithin");
            Transactions.refuseOpen();
        }
        Progress.noteClaim();

        Map<String, Object> members = members();
        QueuedAt.current().ifPresent(timeMs -> members.putIfAbsent("queued_at_ms", timeMs));
        return new Attempt<>(core, address, members, options());
    }

    Once<T> with(String member, Object value) {
        claim.put(member, value);
        return this;
    }
}
