package hapax.servlet;

import hapax.Answer;
import hapax.NothingHappenedException;
import hapax.Reply;
import hapax.internal.Ending;
import hapax.internal.Failures;
import hapax.internal.HttpEnding;
import hapax.internal.HttpForm;
import hapax.internal.Lease;
import hapax.internal.Log;
import hapax.internal.Progress;
import hapax.internal.Progress.Stage;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Ends the claim of a request by what the filter has seen of it. A node judges a response that may be taken at its word. */
final class Conclusion {
    /** What a handler sends, and hardly a filter. */
    private static final Set<Integer> HANDLERS_STATUSES = Set.of(303, 400, 402, 422);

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

    Conclusion(Route route, Admission.Run run, BufferedResponse response, Progress progress) {
        this.progress = progress;
        this.route = route;
        lease = run.lease();
        context = run.grant().text("context").orElse("");
        this.response = response;
    }

    /** Ends the claim, unless a node is to judge the response. Returns whether it did. */
    boolean endWithoutNode(Origin origin) {
        Throwable thrown = response.isCancelled() ? null : origin.handled;
        boolean hasOutcome = !response.outcomes().isEmpty();
        if (response.isCancelled() && route.isStrict()) {
            lease.abandon("the client hung up, and its stream was cancelled");
        } else if (isMadeOutside(origin)) {
            lease.abandon("status " + response.getStatus() + " was made outside the filter, after the handler had begun; "
                    + "let ASYNC dispatches pass authorization and reach the filter");
        } else if (isBeforeHandler() && !hasOutcome && (thrown != null || response.getStatus() >= 300)) {
            lease.release("status " + response.getStatus() + " came before the handler");
        } else if (thrown != null && (progress.stage() == Stage.RETURNED || response.wasRestarted() || response.isStream())) {
            endFailed(thrown, true);
            response.withdrawSuccess();
        } else if (thrown != null && !hasOutcome && matchedNoRoute(origin)) {
            lease.release("no route matched");
        } else if (thrown != null && !hasOutcome && isFailure(thrown)) {
            endFailed(thrown, false);
        } else if (progress.lacksCommit() && !hasOutcome && response.getStatus() < 400) {
            lease.abandon("status " + response.getStatus() + " followed a transaction that did not commit");
        } else if (!response.isCancelled() && response.hasWrongLength()) {
            lease.abandon("the response does not have its Content-Length");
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
        // A webhook's 4xx releases for the sake of forged deliveries, and this is none.
        boolean isSigned = route.webhook != null && route.isStrict() && route.verifier != null;
        // A route's own outcomes, and a webhook's check of the signature, speak for the handler.
        boolean isEntered = progress.stage().compareTo(Stage.ENTERED) >= 0 && route.webhook == null
                && !route.outcomes.containsKey(response.getStatus());
        if (hasBegun(origin) || isEntered || (isSigned && response.getStatus() >= 400)) {
            http.put("begun", true);
        }
        return new HttpEnding(Map.of("context", context, "route", route.members(), "http", http));
    }

    /** Returns what the client gets in place of the handler's response, if anything. */
    Optional<Answer> end(Ending described, int status) {
        Reply reply = lease.end("http/end", described);
        if (reply.text("outcome").orElse("").equals("in_doubt")) {
            Log.warning(lease + " is in doubt after status " + status);
        }
        return HttpForm.answer(reply).map(answer -> Refusals.formatted(answer, route.refusal));
    }

    void endFailed(Throwable thrown, boolean isDuringResponse) {
        Throwable cause = HandledExceptions.unwrap(thrown);
        String threw = "the handler threw " + cause.getClass().getName(); // Not its message, which may hold secrets.
        if (isDuringResponse || progress.stage() == Stage.RETURNED) {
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

    private boolean isBeforeHandler() {
        return progress.stage() == Stage.WAITING && !lease.hasOwnProgress();
    }

    /** A filter that is not registered for ASYNC misses the handler's own dispatch too, so a success still counts. */
    private boolean isMadeOutside(Origin origin) {
        int status = response.getStatus();
        if (status < 300) {
            return origin.isOutside && route.isStrict() && response.isUntouched();
        }
        return response.hasForeignStatus() || (origin.isOutside && (route.isStrict() || !HANDLERS_STATUSES.contains(status)));
    }

    /** The checks that come before the work are over once a handler has gone async or has forwarded. */
    private boolean hasBegun(Origin origin) {
        boolean isDenial = response.getStatus() == 401 || response.getStatus() == 403;
        return lease.hasOwnProgress() || response.wasRestarted() || (origin.isForwarded && isDenial)
                || (route.isStrict() && (origin.isAsync || origin.isForwarded));
    }

    private boolean matchedNoRoute(Origin origin) {
        return HandledExceptions.isNoRoute(origin.handled) && !origin.isAsync && !origin.isForwarded && !hasBegun(origin)
                && !route.outcomes.containsKey(response.getStatus());
    }

    private boolean isFailure(Throwable thrown) {
        boolean isPartial = isOfRetryableKind(HandledExceptions.unwrap(thrown)); // If it is not retryable, another step has failed.
        return isPartial || !HandledExceptions.followsStatus(thrown, response.getStatus())
                || (route.isStrict() && HandledExceptions.hidesOutcome(thrown, response.getStatus()));
    }

    private boolean isRetryable(Throwable thrown) {
        return isOfRetryableKind(HandledExceptions.unwrap(thrown))
                && Failures.speaksForAll(thrown, HandledExceptions::unwrapOnce, this::isOfRetryableKind, route.isStrict());
    }

    private boolean isOfRetryableKind(Throwable thrown) {
        return Failures.matches(route.retryable, thrown);
    }
}
