package hapax.servlet;

import hapax.Answer;
import hapax.NothingHappenedException;
import hapax.Reply;
import hapax.internal.Ending;
import hapax.internal.Failures;
import hapax.internal.HttpForm;
import hapax.internal.Lease;
import hapax.internal.Log;
import hapax.internal.Progress;
import hapax.internal.Progress.Stage;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Map;
import java.util.Optional;

/** Ends the claim of a request by what the filter has seen of it. A node judges a response that may be taken at its word. */
final class Conclusion {
    /**
     * How the response was made.
     *
     * @param handled the exception that a framework made it of, or null
     * @param isOutside whether the last dispatch did not reach the filter
     * @param isAsync whether the handler had started async
     * @param isForwarded whether its status was set after a forward
     */
    record Origin(Throwable handled, boolean isOutside, boolean isAsync, boolean isForwarded) {}

    private final Route route;
    private final Lease lease;
    private final String context;
    private final BufferedResponse response;
    private final Progress progress;
    private volatile boolean isResumed;

    Conclusion(Route route, Admission.Run run, BufferedResponse response, Progress progress) {
        this.progress = progress;
        this.route = route;
        lease = run.lease();
        context = run.grant().text("context").orElse("");
        this.response = response;
    }

    /** An async request is dispatched again, with the result or the exception of its work. */
    void noteResumed() {
        isResumed = true;
    }

    /** Ends the claim, unless a node is to judge the response. Returns whether it did. */
    boolean endWithoutNode(Origin origin) {
        Throwable thrown = response.isCancelled() ? null : origin.handled;
        boolean hasOutcome = !response.outcomes().isEmpty();
        if (response.isCancelled()) {
            abandon("the client hung up, and its stream was cancelled", isSuccess());
        } else if (isMadeOutside(origin)) {
            abandon("status " + response.getStatus() + " was made outside the filter, after the handler had begun; "
                    + "let ASYNC dispatches pass authorization and reach the filter", isSuccess());
        } else if (isBeforeHandler() && !hasOutcome && (!isSuccess() || (thrown != null && route.webhook == null))) {
            lease.release("status " + response.getStatus() + " came before the handler");
        } else if (thrown != null && (progress.stage() == Stage.RETURNED || response.wasRestarted() || response.isStream())) {
            endFailed(thrown, true, isSuccess() && !response.mustWithdrawSuccess());
            response.withdrawSuccess();
        } else if (thrown != null && !hasOutcome && matchedNoRoute(origin)) {
            lease.release("no route matched");
        } else if (thrown != null && !hasOutcome && isFailure(thrown)) {
            endFailed(thrown, false, isSuccess());
        } else if (progress.lacksCommit() && !route.hasOnlyFlows && !hasOutcome && response.getStatus() < 400) {
            abandon("status " + response.getStatus() + " followed a transaction that did not commit", isSuccess());
        } else if (response.replacesSuccess() && !hasOutcome) {
            lease.abandon("status " + response.getStatus() + " replaced a success");
        } else if (!response.isCancelled() && response.hasWrongLength()) {
            abandon("the response does not have its Content-Length", isSuccess());
        } else if (lease.isLost() && !hasOutcome && response.isUntouched()) {
            lease.abandon("the handler returned without a response after its lease was lost");
            response.setStatus(HttpServletResponse.SC_INTERNAL_SERVER_ERROR);
        } else {
            return false;
        }
        return true;
    }

    /** The response as a node is to judge it. */
    Ending describe(Origin origin) {
        Map<String, Object> http = response.describe();
        if (hasBegun(origin)) {
            http.put("begun", true);
        }
        return Ending.of(Map.of("context", context, "route", route.members(), "http", http));
    }

    /** Returns what the client gets in place of the handler's response, if anything. */
    Optional<Answer> end(Ending described, int status) {
        Reply reply = lease.end("http/end", described);
        HttpForm.logWarnings(reply);
        if (reply.text("outcome").orElse("").equals("in_doubt")) {
            Log.warning(lease + " is in doubt after status " + status);
        }
        return HttpForm.answer(reply).map(answer -> Refusals.formatted(answer, route.refusal));
    }

    /** {@code isAnswered} says whether the client may get a success all the same. */
    void endFailed(Throwable thrown, boolean isDuringResponse, boolean isAnswered) {
        Throwable cause = HandledExceptions.unwrap(thrown);
        String threw = "the handler threw " + cause.getClass().getName(); // Not its message, which may hold secrets.
        if (isAnswered && route.webhook != null) {
            abandon(threw + ", and its sender may have got a 2xx", true);
        } else if (isDuringResponse || progress.stage() == Stage.RETURNED) {
            lease.abandon(threw + " during its response");
        } else if (isBeforeHandler()) {
            lease.release(cause.getClass().getName() + " came before the handler");
        } else if (progress.mayHaveCommitted()) {
            lease.abandon(threw + " after a commit");
        } else if (isRetryable(thrown)) {
            lease.release(cause instanceof NothingHappenedException ? cause.getMessage() : threw + ", which is retryable");
        } else {
            lease.abandon(threw);
        }
    }

    /** A sender that has got a 2xx does not deliver its event again, so only a doubt shows that the event is not handled. */
    void abandon(String reason, boolean isAnswered) {
        if (isAnswered) {
            lease.leaveInDoubt(reason);
        } else {
            lease.abandon(reason);
        }
    }

    /** Whether the response has a status of success now. */
    boolean isSuccess() {
        return response.getStatus() < 300;
    }

    private boolean isBeforeHandler() {
        return progress.stage() == Stage.WAITING && !lease.hasOwnProgress() && !progress.hasClaimed();
    }

    /** A filter that is not registered for ASYNC misses the handler's own dispatch too, so a success still counts. */
    private boolean isMadeOutside(Origin origin) {
        return isSuccess() ? origin.isOutside && response.isUntouched() : response.hasForeignStatus() || origin.isOutside;
    }

    /** The checks that come before the work are over once a handler has gone async or has forwarded. */
    private boolean hasBegun(Origin origin) {
        return lease.hasOwnProgress() || progress.hasClaimed() || response.wasRestarted() || origin.isAsync || origin.isForwarded;
    }

    private boolean matchedNoRoute(Origin origin) {
        return HandledExceptions.isNoRoute(origin.handled) && !hasBegun(origin)
                && !route.outcomes.containsKey(response.getStatus());
    }

    private boolean isFailure(Throwable thrown) {
        boolean isPartial = isOfRetryableKind(HandledExceptions.unwrap(thrown)); // If it is not retryable, another step has failed.
        return isPartial || !HandledExceptions.followsStatus(thrown, response.getStatus())
                || HandledExceptions.hidesOutcome(thrown, response.getStatus());
    }

    private boolean isRetryable(Throwable thrown) {
        // Spring takes the wrapper off the exception of a future that a controller has returned.
        Throwable cause = HandledExceptions.unwrap(thrown);
        return isOfRetryableKind(cause) && (!isResumed || HandledExceptions.isOfCallable(cause))
                && Failures.speaksForAll(thrown, HandledExceptions::unwrapOnce, this::isOfRetryableKind);
    }

    private boolean isOfRetryableKind(Throwable thrown) {
        return Failures.matches(route.retryable, thrown);
    }
}
