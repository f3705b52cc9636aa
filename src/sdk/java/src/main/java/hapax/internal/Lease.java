package hapax.internal;

import hapax.Execution;
import hapax.HapaxException;
import hapax.Key;
import hapax.Reply;
import hapax.Stored;
import hapax.UnavailableException;
import java.sql.Connection;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * A held claim: its lease, its mark and its end.
 *
 * <p>A lease counts from the first sending of the call that gave it. It is renewed after each third, and lost at nine tenths.
 * The end is sent until a node takes it, for an hour if need be. A grant with the token 0 is a shadow, and makes no calls.
 */
public final class Lease implements Execution {
    public static final int REASON_BYTES_MAX = 512;

    private static final long END_TIMEOUT_MS = 3_600_000;
    private static final long STEP_TIMEOUT_MIN_MS = 1000;
    private static final long RENEW_BACKOFF_MS = 50;
    private static final long CLOCK_CHECK_INTERVAL_MS = 1000; // Timers stand still while the machine is suspended.

    private enum Mark { UNSET, ASKED, SET }

    private final Core core;
    private final Address address;
    private final Reply grant;
    private final long token;
    private final Object leaseMs;
    private final String value;
    private final OptionalLong revision;
    private final boolean isOneStep;
    private final CountDownLatch over = new CountDownLatch(1);
    private final AtomicLong actUntil = new AtomicLong(Long.MIN_VALUE);
    private final AtomicReference<Mark> mark = new AtomicReference<>(Mark.UNSET);
    private final Lock order = new ReentrantLock();
    private long seq; // Guarded by order.
    private volatile long renewAt;
    private volatile long giveUpAt = Long.MAX_VALUE;
    private volatile Future<?> timer;
    private volatile boolean hasOwnProgress;
    private volatile boolean namesFlows;
    private volatile Connection connection;

    public Lease(Core core, Address address, Map<String, Object> claim, Reply grant, long sentAt) {
        this.core = core;
        this.address = address;
        this.grant = grant;
        token = Replies.token(grant);
        leaseMs = claim.get("lease_ms");
        value = (String) claim.get("value");
        revision = claim.get("revision") instanceof String digits ? OptionalLong.of(Long.parseLong(digits)) : OptionalLong.empty();
        extend(sentAt, grant);
        isOneStep = claim.containsKey("repeat_within_ms") || claim.containsKey("transaction");
        if (grant.flag("marked") || isOneStep) { // The grant of a one-step form has begun its step.
            mark.set(Mark.SET);
        }
    }

    /** Makes it safe to start the work. If this throws, the claim is released; otherwise the caller must end it. */
    public void begin(boolean withMark) {
        try {
            core.obligations().admit(this, address);
            core.marks().exitHook().addWork(this, address);
            if (mark.get() == Mark.SET && Thread.currentThread().isInterrupted()) {
                throw Replies.interrupted(null); // Work that begins interrupted would end in doubt.
            } else if (withMark && mark.get() != Mark.SET) {
                setMark();
            } else if (Clock.now() >= renewAt) {
                renew(Map.of("seq", 0), core.timeoutMs());
            }
            schedule();
        } catch (RuntimeException | Error e) {
            release("the work did not begin");
            throw e;
        }
    }

    public void stopRenewingAfter(long delayMs) {
        giveUpAt = Clock.now() + delayMs;
    }

    public void renewWithoutLimit() {
        giveUpAt = Long.MAX_VALUE;
    }

    /** Whether the work has called {@link #mark} or {@link #checkpoint} itself. */
    public boolean hasOwnProgress() {
        return hasOwnProgress;
    }

    public Address address() {
        return address;
    }

    public Reply grant() {
        return grant;
    }

    /** Whether the work runs again after an unknown outcome, in place of a doubt. */
    public boolean isOneStep() {
        return isOneStep;
    }

    /** Gives the work its transaction. */
    public void lend(Connection open) {
        connection = open;
    }

    @Override
    public Connection connection() {
        return connection == null ? Execution.super.connection() : connection;
    }

    @Override
    public String stepKey() {
        return grant.text("step_key").orElseThrow();
    }

    @Override
    public Key key() {
        return address.key();
    }

    @Override
    public long token() {
        return token;
    }

    @Override
    public long attempt() {
        return grant.number("attempt").orElseThrow();
    }

    @Override
    public boolean hasPriorMark() {
        return grant.flag("prior_mark");
    }

    @Override
    public OptionalLong revision() {
        return revision;
    }

    @Override
    public OptionalLong previous() {
        return grant.revision("previous");
    }

    @Override
    public Optional<String> value() {
        return Optional.ofNullable(value);
    }

    @Override
    public Optional<Stored> lastCheckpoint() {
        return Replies.checkpoint(grant, core.codec());
    }

    @Override
    public void checkpoint(Object point) {
        if (namesFlows) {
            throw new IllegalStateException("a checkpoint is not for a route with onlyFlows: use a step");
        }
        hasOwnProgress = true;
        storeCheckpoint(Json.write(core.tree(point)));
    }

    /** Keeps the checkpoint for the flows of a request. */
    void reserveCheckpoint() {
        namesFlows = true;
    }

    void storeCheckpoint(String json) {
        renewInOrder(Map.of("checkpoint", json, "checkpoint_encoding", "utf-8"));
    }

    @Override
    public void mark() {
        hasOwnProgress = true;
        setMark();
    }

    private void setMark() {
        mark.compareAndSet(Mark.UNSET, Mark.ASKED);
        renewInOrder(Map.of("mark", true));
        mark.set(Mark.SET);
    }

    @Override
    public boolean isLost() {
        return over.getCount() == 0 || (token != 0 && Clock.now() >= actUntil.get());
    }

    @Override
    public boolean awaitLost(Duration timeout) throws InterruptedException {
        return over.await(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS) || isLost();
    }

    /** A node ignores a mark or a checkpoint that arrives after a higher {@code seq}. */
    private void renewInOrder(Map<String, Object> change) {
        order.lock();
        try {
            var members = new HashMap<>(change);
            members.put("seq", ++seq);
            renew(members, core.timeoutMs());
        } finally {
            order.unlock();
        }
    }

    private void renew(Map<String, Object> change, long timeoutMs) {
        if (token == 0) {
            return;
        }
        var members = new HashMap<>(change);
        members.put("lease_ms", leaseMs);
        long sentAt = Clock.now();
        Reply reply = core.cluster().send(call("renew", members), timeoutMs);
        if (reply.is("fenced")) {
            over.countDown();
        }
        if (!reply.is("renewed")) {
            throw Replies.exception(reply);
        }
        extend(sentAt, reply);
        if (change.containsKey("mark") && !reply.flag("marked")) {
            throw Replies.exception(Replies.local("conflict", "the mark is not set: a higher seq was there before"));
        }
        if (isLost()) {
            throw Replies.exception(Replies.local("fenced", "the lease is over"));
        }
    }

    private void extend(long sentAt, Reply reply) {
        long left = reply.number("lease_left_ms").orElseThrow();
        actUntil.accumulateAndGet(sentAt + left * 9 / 10, Math::max);
        renewAt = sentAt + left / 3;
    }

    private void schedule() {
        if (isLost()) {
            over.countDown();
        } else if (token != 0) {
            long delay = Math.min(Math.max(renewAt - Clock.now(), RENEW_BACKOFF_MS), CLOCK_CHECK_INTERVAL_MS);
            timer = Background.after(delay, this::tick);
        }
    }

    private void tick() {
        try {
            long now = Clock.now();
            if (now >= giveUpAt) {
                Log.error(this + " has run for too long, and its lease is no longer renewed");
                stop();
            } else if (now >= renewAt && !isLost()) {
                renew(Map.of("seq", 0), actUntil.get() - now);
            }
        } catch (HapaxException e) {
            if (over.getCount() > 0) {
                Log.warning("the lease of " + this + " is not renewed: " + e.getMessage());
            }
        } finally {
            schedule();
        }
    }

    /** Sends {@code step}, and waits as long as the lease lasts. An interrupt would leave it unknown whether a step has begun. */
    public Reply step(Map<String, Object> members) {
        long timeoutMs = Math.max(actUntil.get() - Clock.now(), STEP_TIMEOUT_MIN_MS);
        return core.cluster().sendUninterruptibly(call("step", members), timeoutMs);
    }

    /** Stops renewing. A claim that has not ended then lapses. */
    public void stop() {
        over.countDown();
        if (timer != null) {
            timer.cancel(false);
        }
        core.obligations().remove(this);
        core.marks().exitHook().remove(this);
    }

    /** Ends the claim of work that certainly had no effect. */
    public Reply release(String reason) {
        return end("release", releasing(reason, false));
    }

    /** Ends the claim of work that failed: it is in doubt if it has the mark. */
    public void abandon(String reason) {
        Mark known = mark.get();
        if (known == Mark.SET && token != 0 && !isOneStep) {
            Log.warning(this + " is in doubt: " + reason);
        }
        if (known == Mark.ASKED) {
            stop(); // Only the cluster knows whether the mark is set, and decides when the lease ends.
        } else {
            end("release", releasing(reason, known == Mark.SET));
        }
    }

    /** Leaves the key in doubt, also without the mark. */
    public void leaveInDoubt(String reason) {
        mark.set(Mark.SET);
        abandon(reason);
    }

    private static Ending releasing(String reason, boolean isUnknown) {
        return Ending.of(Map.of("reason", Text.clip(reason, REASON_BYTES_MAX), "unknown", isUnknown));
    }

    /** Ends the claim. If no node answers in time, the reply is {@code unavailable}, and the tries go on in the background. */
    public Reply end(String verb, Ending ending) {
        try {
            return token == 0 ? new Reply(Map.of("reply", "ignored")) : deliver(verb, ending, core.timeoutMs());
        } catch (UnavailableException e) {
            Log.warning("the outcome of " + this + " is not recorded yet, and is sent again for an hour: " + e.getMessage());
            core.obligations().add(ending, address);
            core.marks().exitHook().addOutcome(ending, address);
            Background.run(() -> deliverLate(verb, ending));
            return e.reply();
        } finally {
            stop();
        }
    }

    private void deliverLate(String verb, Ending ending) {
        try {
            deliver(verb, ending, END_TIMEOUT_MS);
        } catch (UnavailableException e) {
            Log.error("the outcome of " + this + " is lost", e);
        } finally {
            core.obligations().remove(ending);
            core.marks().exitHook().remove(ending);
        }
    }

    private Reply deliver(String verb, Ending ending, long timeoutMs) {
        Reply reply = ending.deliver(members -> core.cluster().sendUninterruptibly(call(verb, members), timeoutMs));
        boolean isUnfinished = (verb.equals("step") || isOneStep) && Replies.stopsFlow(reply);
        if (!Replies.isSuccess(reply) && !isUnfinished) {
            Log.error("the outcome of " + this + " was refused: " + reply);
            if (!verb.equals("release") && !reply.is("fenced") && !reply.is("conflict")) {
                abandon("its outcome was refused");
            }
        }
        return reply;
    }

    private Call call(String verb, Map<String, Object> members) {
        var all = new HashMap<>(members);
        all.put("token", Long.toString(token));
        return address.call(verb, all);
    }

    @Override
    public String toString() {
        return address + " (token " + token + ")";
    }
}
