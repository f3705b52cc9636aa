package hapax;

import hapax.internal.Core;
import hapax.internal.Ends;
import hapax.internal.Failures;
import hapax.internal.Lease;
import hapax.internal.Probe;
import hapax.internal.Replies;
import hapax.internal.Result;
import hapax.internal.WorkFailures;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;

/** Runs the body of a flow under one grant. Any failure leaves the flow unfinished, unless it comes before the first effect. */
final class FlowAttempt<T> {
    private final Core core;
    private final Attempt<T> attempt;
    private final Lease lease;
    private final Probe probe;
    private final Journal journal;
    private Attempt.Options options;

    /** {@code arguments} are null if the node has them. */
    FlowAttempt(Core core, Attempt<T> attempt, Lease lease, Object arguments, Probe probe, BooleanSupplier isStopping) {
        this.core = core;
        this.attempt = attempt;
        this.lease = lease;
        this.probe = probe;
        journal = new Journal(core, lease, arguments, probe, isStopping);
        options = attempt.options();
    }

    Run steps(String caller) {
        return new Run(journal, lease, caller);
    }

    /** A worker knows the options only once it has the argument. */
    void use(Attempt.Options ofArgument) {
        options = ofArgument;
    }

    /** Runs a part of restoring the argument. Its failure blocks the flow, unless that is the cluster's. */
    <V> V restore(Callable<V> part) {
        try {
            return part.call();
        } catch (MismatchException e) {
            throw journal.stop(new IllegalStateException("the stored argument is another request now", e), true);
        } catch (HapaxException e) {
            throw e;
        } catch (Exception e) {
            Journal.keepInterrupt(e);
            String why = "the stored argument cannot be restored: " + e.getClass().getName();
            throw journal.stop(new IllegalStateException(why, e), true);
        }
    }

    Executed<T> run(Callable<? extends T> body) {
        probe.granted(lease, attempt.claim());
        T value;
        Result result;
        try {
            try {
                value = attempt.finished(body.call());
            } finally {
                journal.close();
            }
            journal.throwIfStopped();
            result = Result.encode(core, lease.address(), "success", value, options.type(), options.retentionMs());
            probe.reach("before the flow is recorded as ended");
        } catch (Throwable thrown) {
            Journal.keepInterrupt(thrown);
            throw fail(thrown);
        }
        Reply reply = complete(result, false, value, null);
        return new Executed<>(attempt.readBack(result, value), false, reply);
    }

    /** Ends the claim, and returns what the caller gets. */
    private RuntimeException fail(Throwable thrown) {
        Throwable stop = journal.stopped().map(Journal.Stop::thrown).orElse(null);
        if (stop instanceof Probe.Crashed || thrown instanceof Probe.Crashed) {
            return Replies.unfinished("the test has let it crash", null);
        } else if (journal.isEndedByNode()) {
            return unchanged(thrown instanceof Error ? thrown : stop);
        } else if (stop != null) {
            // The message of the application's exception may hold secrets, but a stop is the SDK's own.
            String why = stop instanceof Error ? threw(stop) : stop.getMessage();
            return release(thrown instanceof Error ? thrown : stop, why);
        }

        var codec = journal.codec(Object.class, options.rejected().and(it -> !(it instanceof HapaxException)), StepCodec.NONE);
        Optional<Reply> ofStep = journal.refusal(thrown);
        Optional<Reply> verdict = ofStep.or(() -> codec.verdict(thrown));
        if (verdict.isEmpty() || Ends.failure(verdict.get()).isPresent()) {
            return release(thrown, verdict.flatMap(Ends::failure).or(journal::cause).orElse(threw(thrown)));
        }
        Result result = Ends.result(verdict.get(), options.retentionMs());
        Throwable cause = ofStep.isPresent() ? thrown.getCause() : thrown;
        return new RejectedException(complete(result, ofStep.isPresent(), null, cause), codec.stored(result), cause);
    }

    private RuntimeException release(Throwable thrown, String why) {
        Reply reply = journal.release(why);
        if (thrown instanceof Error || (thrown instanceof MismatchException && journal.stopped().isPresent())) {
            return unchanged(thrown);
        } else if (Replies.stopsFlow(reply)) {
            return stopped(reply, thrown);
        } else if (!Replies.isSuccess(reply)) {
            return Replies.unfinished(why + "; then: " + reply, thrown);
        }

        // The key is free. What another call has thrown must not pass for the end of this one.
        boolean isOwn = thrown instanceof TryAgainException || journal.stopped().isPresent();
        boolean isForeign = thrown instanceof HapaxException && !isOwn;
        if (isForeign || thrown instanceof NothingHappenedException || !(thrown instanceof RuntimeException)) {
            return new TryAgainException(Replies.local("try_again", why), thrown);
        }
        WorkFailures.add(Failures.unwrap(thrown));
        return unchanged(thrown);
    }

    private Reply complete(Result result, boolean isOfStep, Object value, Throwable cause) {
        Reply reply = journal.complete(result, isOfStep);
        if (Replies.stopsFlow(reply)) {
            throw stopped(reply, cause);
        } else if (reply.is("fenced")) {
            throw Replies.unfinished("another attempt has taken it over", cause);
        } else if (!Replies.isSuccess(reply)) {
            throw new UnrecordedException(reply, value, cause);
        }
        return reply;
    }

    private static HapaxException stopped(Reply reply, Throwable cause) {
        return reply.is("in_doubt") ? new InDoubtException(reply, cause) : new InFlightException(reply, cause);
    }

    private static String threw(Throwable thrown) {
        return "the flow threw " + thrown.getClass().getName();
    }

    private static RuntimeException unchanged(Throwable unchecked) {
        if (unchecked instanceof Error error) {
            throw error;
        }
        return (RuntimeException) unchecked;
    }
}
