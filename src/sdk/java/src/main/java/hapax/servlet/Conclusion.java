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
import java.util.HashMap;
import java.util.List;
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
    private final boolean hasEarlierFlows;
    private volatile boolean isResumed;

    Conclusion(Route route, Admission.Run run, BufferedResponse response, Progress progress) {
        this.progress = progress;
        this.route = route;
        lease = run.lease();
        context = run.grant().text("context").orElse("");
        this.response = response;
        hasEarlierFlows = run.flows() != null && run.flows().hasEarlierFlows();
    }

    /** An async request is dispatched again, with the result or the exception of its work. */
    void noteResumed() {
        isResumed = true;
    }

    /** The step that ends the claim, unless the response may be taken at its word. A failure's success is withdrawn at once. */
    Optional<Runnable> endWithoutNode(Origin origin) {
        Throwable thrown = response.isCancelled() ? null : origin.handled;
        boolean hasOutcome = !response.outcomes().isEmpty();
        int status = response.getStatus();
        Runnable end = null;
        if (response.isCancelled()) {
            end = () -> abandon("the client hung up, and its stream was cancelled", isSuccess());
        } else if (isMadeOutside(origin)) {
            end = () -> abandon("status " + status + " was made outside the filter, after the handler had begun; "
                    + "let ASYNC dispatches pass authorization and reach the filter", isSuccess());
        } else if (isBeforeHandler() && !hasOutcome && (!isSuccess() || (thrown != null && route.webhook == null))) {
            end = () -> lease.release("status " + status + " came before the handler");
        } else if (thrown != null && (progress.stage() == Stage.RETURNED || response.wasRestarted() || response.isStream())) {
            boolean isAnswered = isSuccess() && !response.mustWithdrawSuccess();
            end = () -> endFailed(thrown, true, isAnswered);
            response.withdrawSuccess();
        } else if (thrown != null && !hasOutcome && matchedNoRoute(origin)) {
            end = () -> lease.release("no route matched");
        } else if (thrown != null && !hasOutcome && isFailure(thrown)) {
            end = () -> endFailed(thrown, false, isSuccess());
        } else if (progress.lacksCommit() && !route.hasOnlyFlows && !hasOutcome && status < 400) {
            end = () -> abandon("status " + status + " followed a transaction that did not commit", isSuccess());
        } else if (response.replacesSuccess() && !hasOutcome) {
            end = () -> lease.abandon("status " + status + " replaced a success");
        } else if (response.hasWrongLength()) {
            end = () -> abandon("the response does not have its Content-Length", isSuccess());
        } else if (lease.isLost() && !hasOutcome && response.isUntouched()) {
            end = () -> lease.abandon("the handler returned without a response after its lease was lost");
            response.setStatus(HttpServletResponse.SC_INTERNAL_SERVER_ERROR);
        }
        return Optional.ofNullable(end);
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
        boolean isWithheld = hasEarlierFlows && reply.text("outcome").isEmpty(); // No node has held it against them.
        return HttpForm.answer(reply).or(() -> Optional.of(Refusals.UNAVAILABLE).filter(_ -> isWithheld))
                .map(answer -> Refusals.formatted(answer, route.refusal));
    }

    /** Has a node hold a failure's status against the flows of earlier attempts, and release the key in any case. */
    Optional<Answer> endUnstored(int status) {
        var members = new HashMap<>(route.members());
        if (route.outcomes.get(status) != Outcome.RELEASE) {
            members.remove("outcomes"); // A node stores the refusal of a repeat only if its outcome is stated.
        }
        List<Answer.Header> headers = status < 400 ? List.of(new Answer.Header(HttpForm.OUTCOME_HEADER, "in_doubt")) : List.of();
        Map<String, Object> http = HttpForm.response(status, headers, null);
        http.put("begun", hasOwnWork());

        Optional<Answer> instead = end(Ending.of(Map.of("context", context, "route", members, "http", http)), status);
        boolean mustDeliverAgain = instead.isEmpty() && route.webhook != null && status < 300;
        return mustDeliverAgain ? Optional.of(Refusals.formatted(Refusals.UNAVAILABLE, route.refusal)) : instead;
    }

    /** Whether the response may go out only after a node has held it against the flows of earlier attempts. */
    boolean awaitsNode() {
        return hasEarlierFlows && response.isReplaceable();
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
        return progress.stage() == Stage.WAITING && !hasOwnWork();
    }

    /** A filter that is not registered for ASYNC misses the handler's own dispatch too, so a success still counts. */
    private boolean isMadeOutside(Origin origin) {
        return isSuccess() ? origin.isOutside && response.isUntouched() : response.hasForeignStatus() || origin.isOutside;
    }

    private boolean hasOwnWork() {
        return lease.hasOwnProgress() || progress.hasClaimed();
    }

    /** The checks that come before the work are over once a handler has gone async or has forwarded, unless its work is flows. */
    private boolean hasBegun(Origin origin) {
        return hasOwnWork() || (!route.hasOnlyFlows && (response.wasRestarted() || origin.isAsync || origin.isForwarded));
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
