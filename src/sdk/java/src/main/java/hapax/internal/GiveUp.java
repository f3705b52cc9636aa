package hapax.internal;

import hapax.Reply;
import hapax.UnavailableException;
import java.util.concurrent.TimeUnit;

/**
 * Frees, in the background, what may have been granted to a nonce. The release is repeated until it is answered at a log time at
 * which no copy of the claim can take effect any more. Between two releases it holds no thread.
 */
final class GiveUp {
    private static final long TIMEOUT_MS = 3_600_000;
    private static final long CALL_TIMEOUT_MIN_MS = 10_000; // The client's timeout may be what was too short for the claim.
    private static final long INTERVAL_MIN_MS = 100;
    private static final long INTERVAL_MAX_MS = 10_000;
    private final Core core;
    private final Address address;
    private final Call release;
    private final long notAfterMs;
    private final long until = Clock.now() + TIMEOUT_MS;
    private long backoffMs = INTERVAL_MIN_MS;

    GiveUp(Core core, Address address, Call release, long notAfterMs) {
        this.core = core;
        this.address = address;
        this.release = release;
        this.notAfterMs = notAfterMs;
    }

    void start() {
        core.marks().givingUp().incrementAndGet();
        core.marks().unreleased().add(this, address);
        core.marks().exitHook().add(this, core.timeoutMs());
        core.marks().threads().execute(this::step);
    }

    private void step() {
        if (Clock.now() >= until) {
            fail("its release was not confirmed within an hour");
            return;
        }
        try {
            handle(core.cluster().send(release, Math.max(core.timeoutMs(), CALL_TIMEOUT_MIN_MS)));
        } catch (UnavailableException e) {
            backOff();
        } catch (RuntimeException e) {
            fail(e.toString());
        }
    }

    private void handle(Reply reply) {
        if (reply.is("released") || reply.is("fenced")) {
            long logTimeMs = reply.object("witness").flatMap(witness -> witness.number("time_ms")).orElse(0L);
            if (logTimeMs > notAfterMs) {
                finish();
            } else {
                stopAwaiting();
                repeatAfter(notAfterMs + 1 - logTimeMs);
            }
        } else if (reply.is("ignored")) { // The request has no key.
            finish();
        } else if (reply.flag("definite") && !reply.is("quota")) {
            fail(reply.toString());
        } else {
            backOff();
        }
    }

    private void backOff() {
        long delayMs = backoffMs;
        backoffMs = Math.min(backoffMs * 2, INTERVAL_MAX_MS);
        repeatAfter(delayMs);
    }

    private void repeatAfter(long delayMs) {
        long boundedMs = Math.min(Math.max(delayMs, INTERVAL_MIN_MS), INTERVAL_MAX_MS);
        core.marks().threads().schedule(this::step, boundedMs, TimeUnit.MILLISECONDS);
    }

    private void fail(String why) {
        Log.warning("an unanswered claim may leave " + address + " in doubt: " + why);
        finish();
    }

    private void finish() {
        core.marks().givingUp().decrementAndGet();
        stopAwaiting();
    }

    /** Lets the client close, and the JVM exit. */
    private void stopAwaiting() {
        core.marks().exitHook().remove(this);
        core.marks().unreleased().remove(this);
    }
}
