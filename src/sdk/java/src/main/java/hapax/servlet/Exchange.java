package hapax.servlet;

import static java.util.Objects.requireNonNullElse;

import hapax.Answer;
import hapax.Execution;
import hapax.HapaxException;
import hapax.Reply;
import hapax.internal.Ending;
import hapax.internal.Lease;
import hapax.internal.Log;
import hapax.internal.Progress;
import hapax.internal.RequestFlows;
import hapax.internal.Transactions;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.AsyncEvent;
import jakarta.servlet.AsyncListener;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.RequestDispatcher;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A request that runs under a claim, through all of its dispatches: steps 7 to 9 of the middleware protocol.
 *
 * <p>The handler's threads and the container's may race to end it. The first one ends the claim, and then opens the response. A
 * stream is opened when it begins, and keeps the claim until it ends. So does a response whose handler goes on after it, and one
 * whose work is in a transaction that an earlier filter has opened.
 */
final class Exchange implements AsyncListener {
    static final String ATTRIBUTE = Exchange.class.getName();
    static final long HANDLER_TIMEOUT_MS = 600_000;

    /** Stands for the response that outer code will make of a failure. */
    private static final int POSSIBLE_REFUSAL = 400;

    /** A response that was sent while the handler goes on in this thread. */
    private record EarlyAnswer(Thread thread, Ending described, int status) {}

    private final Filter owner;
    private final Route route;
    private final Lease lease;
    private final Reply grant;
    private final RequestFlows flows; // Null without onlyFlows.
    private final ProtectedRequest request;
    private final BufferedResponse response;
    private final Conclusion conclusion;
    private final DispatcherType firstDispatch;
    private final Progress progress = new Progress();
    private final Set<Thread> handlerThreads = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean ended = new AtomicBoolean();
    private final AtomicInteger asyncStarts = new AtomicInteger();
    private volatile Throwable handled;
    private volatile boolean isOutside;
    private volatile boolean isForwarded;
    private volatile CompletableFuture<Boolean> outerRollback; // Null unless the handler has joined an earlier transaction.
    private volatile EarlyAnswer earlyAnswer;

    Exchange(Filter owner, Route route, Admission.Run run, HttpServletResponse original) {
        this.owner = owner;
        this.route = route;
        lease = run.lease();
        grant = run.grant();
        flows = run.flows();
        progress.onlyFlows(flows);
        lease.stopRenewingAfter(HANDLER_TIMEOUT_MS);
        response = new BufferedResponse(original, this);
        request = new ProtectedRequest(run.request(), response, this);
        request.setAttribute(Progress.ATTRIBUTE, progress);
        conclusion = new Conclusion(route, run, response, progress);
        firstDispatch = request.getDispatcherType();
    }

    static Optional<Exchange> of(ServletRequest request) {
        return Optional.ofNullable((Exchange) request.getAttribute(ATTRIBUTE));
    }

    Execution execution() {
        return lease;
    }

    boolean belongsTo(Filter filter) {
        return owner == filter;
    }

    boolean hasEarlierFlows() {
        return flows != null && flows.hasEarlierFlows();
    }

    AsyncContext asyncContext() {
        return request.getAsyncContext();
    }

    void start(FilterChain chain) throws IOException, ServletException {
        if (route.warns) {
            grant.object("shadow_of").ifPresent(would -> response.setHeader("Hapax-Would", would.name()));
        }
        dispatch(request, response, chain);
    }

    void dispatch(ServletRequest in, ServletResponse out, FilterChain chain) throws IOException, ServletException {
        int startsBefore = asyncStarts.get();
        isOutside = false;
        if (startsBefore > 0) {
            conclusion.noteResumed();
        }

        Optional<Transactions.Open> outer = Transactions.watch();
        Runnable leave = enterHandler();
        try {
            chain.doFilter(in, out);
        } catch (Throwable thrown) {
            leave.run();
            outer.ifPresent(Transactions.Open::wasUsed);
            if (thrown instanceof Exception && unfinishedFlow().isPresent() && !ended.get() && !in.isAsyncStarted()) {
                finish();
                return;
            }
            if (!failsEarlyAnswer(thrown) && threw(thrown) && thrown instanceof Exception && !in.isAsyncStarted()) {
                Log.error("the handler of " + lease + " failed, and its client got another response", thrown);
                return;
            }
            throw thrown;
        }
        leave.run();

        outer.filter(Transactions.Open::wasUsed).ifPresent(this::join);
        if (asyncStarts.get() != startsBefore) {
            endEarlyAnswer();
        } else if (in.isAsyncStarted()) {
            crash("the handler started async on the unwrapped request, so its response cannot be recorded");
        } else {
            finish();
        }
    }

    /** Returns the step that undoes it. */
    private Runnable enterHandler() {
        Runnable leaveProgress = progress.enterThread();
        boolean isOutermost = handlerThreads.add(Thread.currentThread());
        return () -> {
            leaveProgress.run();
            if (isOutermost) {
                handlerThreads.remove(Thread.currentThread());
            }
        };
    }

    private void join(Transactions.Open transaction) {
        var lacksCommit = new CompletableFuture<Boolean>();
        transaction.await((mayHaveCommitted, isUndone) -> lacksCommit.complete(isUndone));
        outerRollback = outerRollback == null ? lacksCommit : outerRollback.thenCombine(lacksCommit, Boolean::logicalOr);
    }

    void watch(AsyncContext context) {
        asyncStarts.incrementAndGet();
        isOutside = false;
        context.addListener(this);
    }

    /** The request goes back to the container, and passes the earlier filters again. */
    void leave() {
        isOutside = true;
    }

    /** Runs a task of {@link AsyncContext#start}. */
    void runTask(Runnable task) {
        Runnable leave = enterHandler();
        try {
            task.run();
        } catch (RuntimeException | Error e) {
            if (!failsEarlyAnswer(e)) {
                threw(e);
                throw e;
            }
            // Tomcat would give the error to the next request of the connection.
            Log.error("the handler of " + lease + " failed after its answer", e);
        } finally {
            leave.run();
        }
        endEarlyAnswer();
    }

    /** Returns whether this thread had answered before the failure. */
    private boolean failsEarlyAnswer(Throwable thrown) {
        Optional<EarlyAnswer> answer = ownEarlyAnswer();
        answer.ifPresent(it -> conclusion.endFailed(thrown, true, true));
        return answer.isPresent();
    }

    private void endEarlyAnswer() {
        ownEarlyAnswer().ifPresent(answer -> endLater(answer.described, answer.status));
    }

    /** Ends the claim of a success that the client may have already, once no transaction can undo it. */
    private void endLater(Ending described, int status) {
        requireNonNullElse(outerRollback, CompletableFuture.completedFuture(false)).thenAccept(isUndone -> {
            if (isUndone) {
                conclusion.abandon("status " + status + " was in a transaction that did not commit", true);
            } else {
                conclusion.end(described, status);
            }
        });
    }

    private Optional<EarlyAnswer> ownEarlyAnswer() {
        Optional<EarlyAnswer> own = Optional.ofNullable(earlyAnswer).filter(answer -> answer.thread == Thread.currentThread());
        own.ifPresent(answer -> earlyAnswer = null);
        return own;
    }

    /** The framework is making a response of this exception. */
    void handled(Throwable thrown) {
        handled = thrown;
        noteDispatch();
    }

    /** Called when the response gets a status. */
    void noteDispatch() {
        isForwarded |= isInForward();
    }

    /** Whether the request is in a forward or an include of its handler. */
    boolean isInForward() {
        if (ended.get()) {
            return false; // The container may have recycled the request.
        }
        DispatcherType dispatch = request.getDispatcherType();
        return dispatch != firstDispatch && (dispatch == DispatcherType.FORWARD || dispatch == DispatcherType.INCLUDE);
    }

    /** The response turns out to be a stream. */
    void stream() throws IOException {
        if (!ended.get()) {
            if (unfinishedFlow().isPresent()) {
                throw new IOException("the stream cannot begin, since a flow of " + lease + " has not ended");
            } else if (conclusion.isSuccess() && !markBeforeSuccess()) {
                throw new IOException("the stream cannot begin, since the mark of " + lease + " is not set");
            }
            lease.renewWithoutLimit();
            response.stream();
        }
    }

    /** The response is complete. */
    void finish() {
        if (!ended.compareAndSet(false, true)) {
            return;
        }
        try {
            Optional<Answer> replacement = endClaim();
            if (response.isStream()) {
                return;
            }
            if (replacement.isPresent()) {
                response.replace(replacement.get());
            } else {
                response.open();
            }
        } catch (IOException e) {
            Log.warning("the response of " + lease + " did not reach its client: " + e);
        }
    }

    /** Why a flow of the request has not ended, while the client can still hear of it. */
    private Optional<HapaxException> unfinishedFlow() {
        return flows == null || response.isStream() ? Optional.empty() : flows.unfinished();
    }

    /** Whatever the handler has answered must not be replayed. */
    private Answer endUnfinished(HapaxException unfinished) {
        Log.warning("a flow of " + lease + " has not ended: " + unfinished.getMessage(), unfinished.getCause());
        lease.release("a flow of the request has not ended");
        return Refusals.formatted(Refusals.ofFlow(unfinished.reply()), route.refusal);
    }

    private Optional<Answer> endClaim() {
        HapaxException unfinished = flows == null ? null : flows.unfinished().orElse(null);
        if (unfinished != null) {
            return Optional.of(endUnfinished(unfinished));
        }

        boolean endsLater = false;
        try {
            // A container also reports a hang-up as an exception.
            Object reported = response.hasHungUp() ? null : request.getAttribute(RequestDispatcher.ERROR_EXCEPTION);
            Throwable thrown = reported instanceof Throwable it ? it : handled;
            var origin = new Conclusion.Origin(thrown, isOutside, asyncStarts.get() > 0, isForwarded);
            Optional<Runnable> ownEnd = conclusion.endWithoutNode(origin);
            int status = response.getStatus();
            if (ownEnd.isPresent() && conclusion.awaitsNode()) {
                return conclusion.endUnstored(status);
            } else if (ownEnd.isPresent()) {
                ownEnd.get().run();
                return Optional.empty();
            }

            Ending described = conclusion.describe(origin);
            boolean goesOn = handlerThreads.contains(Thread.currentThread());
            endsLater = status < 400 && (goesOn || outerRollback != null) && !conclusion.awaitsNode();
            if (!endsLater) {
                return conclusion.end(described, status);
            }

            boolean mayAnswer = !conclusion.isSuccess() || markBeforeSuccess();
            if (goesOn) {
                earlyAnswer = new EarlyAnswer(Thread.currentThread(), described, status);
            } else {
                endLater(described, status);
            }
            return mayAnswer ? Optional.empty() : Optional.of(Refusals.formatted(Refusals.UNAVAILABLE, route.refusal));
        } finally {
            if (!endsLater) {
                lease.stop();
            }
        }
    }

    /** A sender that has got a 2xx does not deliver again, so a crash after it must leave doubt. Returns whether it would. */
    private boolean markBeforeSuccess() {
        try {
            if (route.onFailure == OnFailure.RETRY) {
                lease.mark();
            }
            return true;
        } catch (HapaxException e) {
            Log.warning("the 2xx of " + lease + " is withheld: " + e.getMessage());
            return false;
        }
    }

    /** The exception is on its way to the container. Returns whether the client got a response in its place. */
    boolean threw(Throwable thrown) {
        if (response.isCancelled()) {
            finish();
            return false;
        }
        return fail(() -> conclusion.endFailed(thrown, response.hasBegun(), response.isStream() && conclusion.isSuccess()));
    }

    void crash(String reason) {
        fail(() -> conclusion.abandon(reason, response.isStream() && conclusion.isSuccess()));
    }

    /** Ends the claim, and leaves the response to outer code, unless a flow may contradict that. Returns whether one does. */
    private boolean fail(Runnable ownEnd) {
        if (!ended.compareAndSet(false, true)) {
            return false;
        }

        Optional<Answer> instead = unfinishedFlow().filter(_ -> response.isReplaceable()).map(this::endUnfinished);
        if (instead.isEmpty() && conclusion.awaitsNode()) {
            instead = conclusion.endUnstored(POSSIBLE_REFUSAL);
        } else if (instead.isEmpty()) {
            ownEnd.run();
        }
        if (instead.isEmpty()) {
            response.discard();
            return false;
        }

        try {
            response.replaceAndCommit(instead.get());
        } catch (IOException e) {
            Log.warning("the response of " + lease + " did not reach its client: " + e);
        }
        return true;
    }

    /** The handler may still be running, whatever status the timeout gets. */
    @Override
    public void onTimeout(AsyncEvent event) {
        crash("the async request timed out");
    }

    /** The error may be the connection's and not the handler's, so it is never retryable. */
    @Override
    public void onError(AsyncEvent event) {
        if (response.isStream() && response.hasHungUp()) {
            response.cancel();
            finish();
        } else {
            crash("the async request failed");
        }
    }

    /** The last chance, for a dispatch that an earlier filter has answered, or that the filter is not registered for. */
    @Override
    public void onComplete(AsyncEvent event) {
        leave();
        finish();
    }

    @Override
    public void onStartAsync(AsyncEvent event) {
        // ProtectedRequest adds this listener to each new cycle.
    }
}
