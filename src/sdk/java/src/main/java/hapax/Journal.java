package hapax;

import hapax.internal.Core;
import hapax.internal.Ending;
import hapax.internal.Ends;
import hapax.internal.Lease;
import hapax.internal.Log;
import hapax.internal.Probe;
import hapax.internal.Replies;
import hapax.internal.Resolver;
import hapax.internal.Result;
import hapax.internal.StepRow;
import hapax.internal.Text;
import hapax.internal.Transactions;
import java.lang.reflect.Type;
import java.sql.Connection;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * One attempt's conversation with the node about the steps of its flow.
 *
 * <p>The node holds the rules. This side counts the steps that it has passed, and carries the end of each to the next call. An end
 * that it does not know is left out, and the node then stops the flow.
 */
final class Journal {
    private static final Reply NOT_BEGUN = Ends.nothingHappened("its attempt has stopped before it");

    /**
     * Why the attempt cannot go on. Each further step throws it again, so catching it changes nothing.
     *
     * @param thrown unchecked
     * @param isBlocked whether the same code would stop here again
     */
    record Stop(Throwable thrown, boolean isBlocked) {}

    /** How a step that ran has ended. {@code cause} is the exception behind a refusal or a failure, or null. */
    private record Ran(Reply end, Throwable cause) {}

    private interface Effect<E extends Exception> {
        Ran run(String stepKey) throws E;
    }

    private final Core core;
    private final Lease lease;
    private final Probe probe;
    private final BooleanSupplier isStopping;
    private final AtomicReference<Stop> stop = new AtomicReference<>();
    private volatile boolean isClosed;

    /** Guards all below. It has no owner, so a step within a step is refused as one from another thread is. */
    private final Semaphore turn = new Semaphore(1);
    private final Map<Throwable, Reply> refusals = new IdentityHashMap<>();
    private Object arguments;
    private int position;
    private Reply end;
    private String cause;
    private Map<String, Object> unanswered;
    private boolean isEndedByNode;

    /** {@code arguments} are stored with the first step, unless they are null. */
    Journal(Core core, Lease lease, Object arguments, Probe probe, BooleanSupplier isStopping) {
        this.core = core;
        this.lease = lease;
        this.arguments = arguments;
        this.probe = probe;
        this.isStopping = isStopping;
    }

    StepCodec codec(Type type, Predicate<Exception> rejected, Predicate<Exception> retryable) {
        return new StepCodec(core, lease.address(), type, rejected, retryable);
    }

    /** {@code options} are further members of {@code begin}. {@code lookup} may be null. */
    <T, E extends Exception> T step(String name, Map<String, Object> options, StepCodec codec, Step.Lookup<?> lookup,
            Step.Work<String, ? extends T, E> work) throws E {
        var begin = new HashMap<>(options);
        if (probe != Probe.NONE) {
            begin.replace("lookup_after_ms", 0); // A test knows that no call is on its way.
        }
        return takeTurn(name, "step", begin, codec, lookup, stepKey -> {
            try {
                return new Ran(codec.success(work.call(stepKey)).asEnd(), null);
            } catch (Exception e) {
                cause = "the step " + name + " threw " + e.getClass().getName();
                Optional<Reply> verdict = codec.verdict(e);
                if (verdict.isEmpty()) {
                    throw e;
                }
                return new Ran(verdict.get(), e);
            }
        });
    }

    <T> T read(String name, StepCodec codec, Run.Read<? extends T> work) {
        return takeTurn(name, "read", Map.of(), codec, null, _ -> {
            try {
                return new Ran(codec.success(work.call()).asEnd(), null);
            } catch (Exception e) {
                keepInterrupt(e);
                return new Ran(codec.verdict(e).orElseGet(() -> Ends.nothingHappened("it threw " + e.getClass().getName())), e);
            }
        });
    }

    <T> T transaction(String name, Database database, StepCodec codec, Step.Work<Connection, ? extends T, ?> work) {
        return takeTurn(name, "transaction", Map.of(), codec, null, stepKey -> {
            var row = new StepRow(database, lease, stepKey, codec::verdict, probe);
            try {
                return new Ran(row.run(connection -> codec.success(work.call(connection)).asEnd()), row.cause());
            } catch (RuntimeException e) {
                throw stop(e, !(e instanceof InFlightException));
            }
        });
    }

    /** Runs a check of the flow's code. A mistake there stops the attempt, also if the function catches it. */
    void check(Runnable check) {
        try {
            check.run();
        } catch (RuntimeException e) {
            throw stop(e, true);
        }
    }

    /** Returns its argument, for the caller to throw. The first stop counts. */
    <X extends Throwable> X stop(X thrown, boolean isBlocked) {
        stop.compareAndSet(null, new Stop(thrown, isBlocked));
        return thrown;
    }

    Optional<Stop> stopped() {
        return Optional.ofNullable(stop.get());
    }

    void throwIfStopped() {
        switch (stopped().map(Stop::thrown).orElse(null)) {
            case null -> {}
            case Error error -> throw error;
            case Throwable other -> throw (RuntimeException) other;
        }
    }

    /** Waits for a step that another thread still runs, and lets no other begin. The methods below are for the time after it. */
    void close() {
        isClosed = true;
        if (!turn.tryAcquire()) {
            turn.acquireUninterruptibly();
            // F7: the body has not seen how that step ends, so its answer does not count. The next attempt gets that end.
            stop(Replies.unfinished("it returned while a step was running", null), false);
        }
    }

    boolean isEndedByNode() {
        return isEndedByNode;
    }

    /** Why the last step has failed, or has an unknown outcome. */
    Optional<String> cause() {
        return Optional.ofNullable(cause);
    }

    /** The end of the step whose refusal this is. */
    Optional<Reply> refusal(Throwable thrown) {
        return Optional.ofNullable(refusals.get(thrown));
    }

    Reply complete(Result result, boolean isOfStep) {
        return lease.end("step", send -> result.deliver(outcome -> {
            var complete = new HashMap<>(outcome);
            complete.put("of_step", isOfStep);
            return send.apply(members(position, end, "complete", complete));
        }));
    }

    Reply release(String reason) {
        var release = Map.<String, Object>of("reason", Text.clip(reason, Lease.REASON_BYTES_MAX),
                "blocked", stopped().filter(Stop::isBlocked).isPresent());
        if (unanswered == null) {
            return lease.end("step", Ending.of(members(position, end, "release", release)));
        }

        // The node may have recorded a begin whose answer never came. Unless it hears that nothing ran, that is a doubt.
        return lease.end("step", send -> {
            boolean mayHaveBegun = send.apply(unanswered).text("action").orElse("run").equals("run");
            return send.apply(members(position + (mayHaveBegun ? 1 : 0), mayHaveBegun ? NOT_BEGUN : null, "release", release));
        });
    }

    private static Map<String, Object> members(int position, Reply ended, String verb, Map<String, Object> content) {
        var members = new HashMap<String, Object>(Map.of("position", position, verb, content));
        if (ended != null) {
            members.put("ended", ended.members());
        }
        return members;
    }

    private <T, E extends Exception> T takeTurn(String name, String kind, Map<String, Object> options, StepCodec codec,
            Step.Lookup<?> lookup, Effect<E> effect) throws E {
        if (isClosed) {
            throw new IllegalStateException("the step " + name + " began after the function of its flow had ended");
        }
        throwIfStopped();
        check(() -> Once.checkResult(core, codec.type()));
        check(Transactions::refuseOpen);
        if (!turn.tryAcquire()) {
            String why = "the step " + name + " began while another was running: steps run one after another";
            throw stop(new IllegalStateException(why), true);
        }

        try {
            throwIfStopped(); // Another thread may have had its turn since.
            var begin = new HashMap<>(options);
            begin.put("name", name);
            begin.put("kind", kind);
            return pass(begin, codec, lookup, effect);
        } catch (Error e) {
            throw stop(e, false);
        } finally {
            turn.release();
        }
    }

    private <T, E extends Exception> T pass(Map<String, Object> begin, StepCodec codec, Step.Lookup<?> lookup, Effect<E> effect)
            throws E {
        String name = (String) begin.get("name");
        Reply answer = begin(name, begin);
        if (answer.text("action").orElseThrow().equals("look_up")) {
            Optional<Reply> found = lookUp(name, codec, lookup, answer.text("step_key").orElseThrow());
            if (found.isPresent() && Ends.failure(found.get()).isEmpty()) {
                position++;
                return ended(name, codec, new Ran(found.get(), null), true);
            }
            begin.put("looked_up", found.isPresent() ? "nothing" : "unknown");
            answer = begin(name, begin);
        }

        position++;
        String action = answer.text("action").orElseThrow();
        if (!action.equals("run")) {
            Reply stored = action.equals("fail") ? Ends.nothingHappened(answer.text("reason").orElse("")) : answer;
            return value(name, codec, stored, null);
        }

        // F1: only a holder may act. Work that begins interrupted would end in doubt.
        if (lease.isLost() || Thread.currentThread().isInterrupted()) {
            end = NOT_BEGUN;
            throw stop(Replies.unfinished(lease.isLost() ? "its lease has ended" : "its thread was interrupted", null), false);
        }
        boolean hasEffect = !begin.get("kind").equals("read");
        if (hasEffect) {
            probe.noteStep(name, null);
        }
        probe.reach("before " + name);
        return ended(name, codec, effect.run(answer.text("step_key").orElse(null)), hasEffect);
    }

    private Reply begin(String name, Map<String, Object> step) {
        if (isStopping.getAsBoolean() || Thread.currentThread().isInterrupted()) {
            String why = isStopping.getAsBoolean() ? "its worker has stopped" : "its thread was interrupted";
            throw stop(Replies.unfinished(why, null), false);
        }
        var begin = new HashMap<>(step);
        begin.put("arguments", arguments);
        Map<String, Object> members = members(position, end, "begin", begin);
        probe.reach("before " + name + " is recorded as begun");

        Reply answer;
        try {
            answer = lease.step(members);
        } catch (UnavailableException e) {
            unanswered = members;
            throw stop(Replies.unfinished(e.getMessage(), e), false);
        }
        if (Replies.stopsFlow(answer)) {
            isEndedByNode = true;
            throw stop(Replies.exception(answer), false);
        } else if (answer.is("fenced") || answer.is("unavailable")) {
            throw stop(Replies.unfinished(answer.toString(), Replies.exception(answer)), false);
        } else if (!answer.is("step")) {
            throw stop(Replies.exception(answer), true);
        }

        arguments = null;
        end = null;
        cause = null;
        return answer;
    }

    /** Empty if the lookup cannot tell. */
    private Optional<Reply> lookUp(String name, StepCodec codec, Step.Lookup<?> lookup, String stepKey) {
        try {
            return Resolver.content(lookup.find(stepKey)).flatMap(found -> Optional.of(codec.success(found))
                    .filter(result -> !Resolver.provesNothing(found, result)).map(Result::asEnd));
        } catch (Exception e) {
            keepInterrupt(e);
            // Only the lookup's own word counts: its client's exceptions are about the lookup, not about the step.
            Optional<Reply> verdict = codec(codec.type(), StepCodec.NONE, StepCodec.NONE).verdict(e);
            if (verdict.isEmpty()) {
                Log.error("looking up the step " + name + " of " + lease + " failed", e);
            }
            return verdict;
        }
    }

    private <T> T ended(String name, StepCodec codec, Ran ran, boolean hasEffect) {
        end = ran.end;
        cause = Ends.failure(end).map(why -> "the step " + name + " has failed: " + why).orElse(null);
        if (hasEffect) {
            probe.noteStep(name, end);
        }
        probe.reach("after " + name);

        if (Ends.isOmitted(end)) {
            throw stop(Replies.unfinished("the result of " + name + " cannot be stored", null), false);
        }
        return value(name, codec, end, ran.cause);
    }

    /** What the step returns. Throws its refusal, or {@link TryAgainException}. */
    private <T> T value(String name, StepCodec codec, Reply of, Throwable thrown) {
        Optional<String> failure = Ends.failure(of);
        if (failure.isPresent()) {
            throw new TryAgainException(Replies.local("try_again", name + ": " + failure.get()), thrown);
        }
        Result result = Ends.result(of, null);
        if (!result.outcome().equals("success")) {
            Reply reply = Replies.local("rejected", "the step " + name + " was refused");
            var refusal = new RejectedException(reply, codec.stored(result), thrown);
            refusals.put(refusal, of);
            throw refusal;
        }

        try {
            return codec.stored(result).decode(codec.type());
        } catch (IllegalArgumentException e) {
            throw stop(new IllegalStateException("the result of " + name + " does not fit: " + e.getMessage(), e), true);
        }
    }

    /** For an exception that the caller gets only as a cause. */
    static void keepInterrupt(Throwable thrown) {
        if (thrown instanceof InterruptedException) {
            Thread.currentThread().interrupt();
        }
    }
}
