package hapax;

import hapax.internal.Core;
import hapax.internal.Ends;
import hapax.internal.Lease;
import hapax.internal.Probe;
import hapax.internal.Replies;
import hapax.internal.Result;
import hapax.internal.StepRow;

/** Runs work that is one transaction, and ends its claim as its row says. */
record TransactionAttempt<T, E extends Exception>(Core core, Attempt<T> attempt, Database database, Work<? extends T, E> work)
        implements Attempt.Holding<T, E> {
    @Override
    public Executed<T> run(Lease lease) {
        Attempt.Options options = attempt.options();
        var codec = new StepCodec(core, lease.address(), options.type(), options.rejected(), options.retryable());
        var row = new StepRow(database, lease, lease.stepKey(), codec::verdict, Probe.NONE);
        Reply end;
        try {
            end = row.run(connection -> {
                lease.lend(connection);
                return codec.success(work.run(lease)).asEnd();
            });
        } catch (MismatchException e) {
            lease.release("its row is of another request");
            throw e;
        } catch (RuntimeException | Error e) {
            lease.abandon("its transaction threw " + e.getClass().getName());
            throw e;
        }

        String failure = Ends.failure(end).orElse(null);
        if (failure != null) {
            Reply released = lease.release(failure);
            if (!Replies.isSuccess(released)) { // Another attempt may have taken the key over, and committed.
                throw Replies.unfinished(failure + "; then: " + released, row.cause());
            }
            throw new TryAgainException(Replies.local("try_again", failure), row.cause());
        }

        // The row has the outcome, so it stands whatever the node says: no retry can run the work again.
        Result result = Ends.result(end, options.retentionMs());
        Reply reply = lease.end("complete", result);
        if (!result.outcome().equals("success")) {
            throw new RejectedException(reply, codec.stored(result), row.cause());
        }
        try {
            return new Executed<>(codec.stored(result).decode(options.type()), false, reply);
        } catch (IllegalArgumentException e) {
            throw new SpentException(Attempt.spent("it ran, but " + e.getMessage()), e);
        }
    }
}
