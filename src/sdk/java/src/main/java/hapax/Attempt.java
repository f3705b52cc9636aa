package hapax;

import static java.util.Objects.requireNonNullElse;

import hapax.internal.Address;
import hapax.internal.Claim;
import hapax.internal.Clock;
import hapax.internal.Core;
import hapax.internal.Decoder;
import hapax.internal.Failures;
import hapax.internal.JoinedWork;
import hapax.internal.Lazy;
import hapax.internal.Lease;
import hapax.internal.Log;
import hapax.internal.Replies;
import hapax.internal.Resolver;
import hapax.internal.Result;
import hapax.internal.Supervisor;
import hapax.internal.Supervisor.End;
import hapax.internal.Text;
import hapax.internal.Transactions;
import hapax.internal.WorkFailures;
import java.lang.reflect.Type;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;

/** One call of {@code execute}: it claims the key, and turns the end of the work into an outcome. */
final class Attempt<T> {
    private static final int REFUSAL_BYTES_MAX = 32 << 10; // Fits into a result even if every byte is escaped.
    private static final int LAPSED_GRANTS_MAX = 3;
    private static final ThreadLocal<Attempt<?>> WORKING = new ThreadLocal<>();

    /** {@code retentionMs}, {@code resolver} and {@code supervisor} may be null. */
    record Options(Type type, long waitMs, boolean marks, Long retentionMs, Predicate<Exception> rejected,
            Predicate<Exception> retryable, Resolver resolver, Supervisor supervisor) {}

    /** Runs work under a grant, and ends its claim. */
    interface Holding<T, E extends Exception> {
        Executed<T> run(Lease lease) throws E;
    }

    private final Core core;
    private final Address address;
    private final Map<String, Object> claim;
    private final Options options;
    private final Attempt<?> enclosing = WORKING.get();
    private Supervisor supervisor;
    private boolean isTakenOver;
    private String nonce;

    Attempt(Core core, Address address, Map<String, Object> claim, Options options) {
        this.core = core;
        this.address = address;
        this.claim = claim;
        this.options = options;
    }

    Options options() {
        return options;
    }

    Map<String, Object> claim() {
        return claim;
    }

    Address address() {
        return address;
    }

    /** That of the claim which was granted. */
    String nonce() {
        return nonce;
    }

    <E extends Exception> Executed<T> execute(Work<? extends T, E> work) throws E {
        return hold(lease -> run(lease, work));
    }

    /** Replays the key, or claims it for {@code holding}. */
    <E extends Exception> Executed<T> hold(Holding<T, E> holding) throws E {
        core.marks().exitHook().enter(this, address, enclosing != null);
        try {
            return claimAndRun(holding);
        } finally {
            core.marks().exitHook().remove(this);
        }
    }

    private <E extends Exception> Executed<T> claimAndRun(Holding<T, E> holding) throws E {
        boolean isNested = enclosing != null && enclosing.holds(address);
        Optional<JoinedWork.Pending> pending = Transactions.pending(address);
        long until = Clock.now() + (isNested || pending.isPresent() ? 0 : options.waitMs);
        boolean mayRecover = options.resolver != null;
        int lapsed = 0;
        while (true) {
            Reply reply;
            Lease lease;
            try (var calls = new Claim(core, address, claim)) {
                reply = calls.send(options.marks, until);
                lease = reply.is("granted") ? begin(reply, calls.sentAt()) : null;
                nonce = calls.nonce();
            }
            if (lease != null) {
                return runNested(lease, holding);
            } else if (reply.is("replayed")) {
                return replay(reply);
            } else if (reply.is("granted")) {
                reply = Replies.local("ended", "the lease ended before the work began");
            } else if (reply.is("in_flight") && isNested) {
                reply = nested(reply);
            } else if (reply.is("in_flight") && isOwnRevision(reply) && pending.map(JoinedWork.Pending::result).isPresent()) {
                return replay(pending.get().result(), reply); // Both calls stand or fall with one transaction.
            }
            boolean claimsAgain = switch (reply.name()) {
                case "ended" -> ++lapsed < LAPSED_GRANTS_MAX;
                case "in_doubt" -> mayRecover && isOwnRevision(reply) && options.resolver.recover(address, reply);
                default -> false;
            };
            if (!claimsAgain) {
                throw Replies.exception(reply);
            }
            mayRecover &= !reply.is("in_doubt");
        }
    }

    private static Reply nested(Reply inFlight) {
        var members = new HashMap<String, Object>(
                Replies.local("in_flight", "execute is nested: the work that holds this key would wait for itself").members());
        inFlight.text("revision").ifPresent(revision -> members.put("revision", revision));
        return new Reply(members);
    }

    /** For the doubt of another revision, the lookup would answer for another request. */
    private boolean isOwnRevision(Reply doubt) {
        return Objects.equals(doubt.members().get("revision"), claim.get("revision"));
    }

    private boolean holds(Address other) {
        return address.isSameRecord(other) || (enclosing != null && enclosing.holds(other));
    }

    /** Returns null if the lease is over already. */
    private Lease begin(Reply grant, long sentAt) {
        var lease = new Lease(core, address, claim, grant, sentAt);
        try {
            lease.begin(options.marks);
            return lease;
        } catch (LostLeaseException e) {
            return null;
        }
    }

    private Executed<T> replay(Reply reply) {
        boolean isJson = reply.object("metadata").flatMap(it -> it.text("content_type")).orElse("").contains("json");
        Stored stored = reply.object("result_omitted").isPresent()
                ? null : new Stored(reply.bytes("result").orElse(new byte[0]), isJson, core.codec());
        if (!reply.text("outcome").orElseThrow().equals("success")) {
            throw new RejectedException(reply, stored, null);
        } else if (stored == null) {
            throw new SpentException(spent("it ran, and its result was not kept"), null);
        }
        return replay(stored, reply);
    }

    private Executed<T> replay(Stored stored, Reply reply) {
        try {
            return new Executed<>(stored.decode(options.type), true, reply);
        } catch (IllegalArgumentException e) {
            throw new SpentException(spent("it ran, but " + e.getMessage()), e);
        }
    }

    static Reply spent(String detail) {
        return new Reply(Map.of("reply", "spent", "outcome", "success", "detail", detail));
    }

    /** Calls of {@code execute} from within count as nested. */
    private <E extends Exception> Executed<T> runNested(Lease lease, Holding<T, E> holding) throws E {
        Attempt<?> outer = WORKING.get();
        try {
            WORKING.set(this);
            return holding.run(lease);
        } finally {
            WORKING.set(outer);
            if (!isTakenOver) {
                lease.stop();
            }
        }
    }

    private <E extends Exception> Executed<T> run(Lease lease, Work<? extends T, E> work) throws E {
        JoinedWork joined = options.supervisor == null ? new JoinedWork(address) : null;
        supervisor = joined == null ? options.supervisor : joined;
        T value;
        try (joined) {
            value = finished(work.run(lease));
        } catch (Throwable thrown) {
            endFailed(lease, thrown);
            WorkFailures.add(Failures.unwrap(thrown));
            throw thrown;
        }
        Result result = encode(lease, "success", value, options.type);
        if (joined != null && result.bytes() != null) {
            joined.returned(new Stored(result.bytes(), result.isJson(), core.codec()));
        }
        Reply reply = offer(lease, End.SUCCESS, null, () -> lease.end("complete", result))
                ? Replies.local("granted", "the outcome waits for a transaction") : complete(lease, result, value, null);
        return new Executed<>(readBack(result, value), false, reply);
    }

    /** Returns whether a supervisor ends the claim. */
    private boolean offer(Lease lease, End end, Throwable thrown, Runnable asSaid) {
        isTakenOver = supervisor.takesOver(lease, end, thrown, asSaid);
        return isTakenOver;
    }

    private void endWithoutResult(Lease lease, End end, Throwable thrown, String reason) {
        Runnable asSaid = end == End.NO_EFFECT ? () -> lease.release(reason) : () -> lease.abandon(reason);
        if (!offer(lease, end, thrown, asSaid)) {
            asSaid.run();
        }
    }

    /**
     * Otherwise only the first retry would show that the codec cannot read what it wrote. Returns what the first caller gets: where
     * the declared type does not say what to rebuild, that is the JSON form, as for a retry.
     */
    T readBack(Result result, T value) {
        try {
            if (result.isJson()) {
                T rebuilt = new Stored(result.bytes(), true, core.codec()).decode(options.type);
                return Decoder.hasUntypedPart(options.type) ? rebuilt : value;
            }
        } catch (IllegalArgumentException | LinkageError | StackOverflowError e) {
            Throwable cause = requireNonNullElse(e.getCause(), e); // Not its message, which may hold the result.
            Log.errorOnce("a result of " + address.operation() + " is stored, but cannot be read back as "
                    + options.type.getTypeName() + " (" + cause.getClass().getName() + "): its retries get SpentException");
        }
        return value;
    }

    @SuppressWarnings("unchecked") // T is Object.
    T finished(T value) {
        return options.type == Object.class ? (T) Lazy.finish(value) : value;
    }

    /** Ends the claim. Returns if the caller is to get the work's own exception. */
    private void endFailed(Lease lease, Throwable wrapped) {
        Throwable thrown = Failures.unwrap(wrapped);
        String threw = "the work threw " + thrown.getClass().getName(); // Not its message, which may hold secrets.
        Predicate<Throwable> isOfKind = isRefusal(thrown) ? it -> isRefusal(it) || hadNoEffect(it) : this::hadNoEffect;
        if (!Failures.speaksForAll(wrapped, Failures::unwrapOnce, isOfKind)) {
            threw += isOfKind.test(thrown) ? ", but another of its steps may have had an effect" : "";
        } else if (thrown instanceof RejectException rejection) {
            throw reject(lease, rejection.result(), thrown);
        } else if (thrown instanceof NothingHappenedException) {
            String why = requireNonNullElse(thrown.getMessage(), threw);
            endWithoutResult(lease, End.NO_EFFECT, thrown, why);
            throw new TryAgainException(Replies.local("try_again", why), thrown);
        } else if (Failures.matches(options.rejected, thrown)) {
            String message = Text.clip(thrown.getMessage(), REFUSAL_BYTES_MAX);
            throw reject(lease, Map.of("error", thrown.getClass().getSimpleName(), "message", message), thrown);
        } else if (Failures.matches(options.retryable, thrown)) {
            endWithoutResult(lease, End.NO_EFFECT, thrown, threw + ", which is retryable");
            return;
        }
        endWithoutResult(lease, End.FAILURE, thrown, threw);
        if (lease.isOneStep() && thrown instanceof HapaxException) {
            throw Replies.unfinished(threw, thrown);
        } else if (thrown instanceof HapaxException) { // That of another call must not pass for the end of this one.
            throw new UnrecordedException(Replies.local("unrecorded", threw), null, thrown);
        }
    }

    private boolean isRefusal(Throwable thrown) {
        return thrown instanceof RejectException
                || (!(thrown instanceof NothingHappenedException) && Failures.matches(options.rejected, thrown));
    }

    private boolean hadNoEffect(Throwable thrown) {
        return thrown instanceof NothingHappenedException || Failures.matches(options.retryable, thrown);
    }

    private RejectedException reject(Lease lease, Object why, Throwable cause) {
        Result result = encode(lease, "rejected", why, Object.class);
        Stored stored = result.bytes() == null ? null : new Stored(result.bytes(), result.isJson(), core.codec());
        return new RejectedException(complete(lease, result, null, cause), stored, cause);
    }

    private Result encode(Lease lease, String outcome, Object value, Type type) {
        try {
            return Result.encode(core, address, outcome, value, type, options.retentionMs);
        } catch (Lazy.UnfinishedException e) {
            lease.abandon("the work did not finish");
            throw e;
        }
    }

    private static Reply complete(Lease lease, Result result, Object value, Throwable cause) {
        Reply reply = lease.end("complete", result);
        if (!Replies.isSuccess(reply)) {
            throw reply.is("fenced") ? new LostLeaseException(reply, value, cause) : new UnrecordedException(reply, value, cause);
        }
        return reply;
    }
}
