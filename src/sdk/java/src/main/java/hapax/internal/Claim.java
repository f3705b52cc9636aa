package hapax.internal;

import hapax.HapaxException;
import hapax.Reply;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;

/**
 * All the calls with one nonce: one that asks for the mark, then plain ones that wait or stand in for it.
 *
 * <p>A marked grant that nobody sees would end in doubt. So if a send that asked for the mark is unanswered, and the claim ends
 * without a grant, closing it gives the nonce up. Close it once a grant has a holder, or there is none.
 */
public final class Claim implements AutoCloseable {
    private static final String OF_MIDDLEWARE = "http/claim";

    private final Core core;
    private final Address address;
    private final String verb;
    private final Map<String, Object> members;
    private final String nonce = UUID.randomUUID().toString();
    private final Sends markingSends = new Sends();
    private long notAfterMs;
    private long sentAt;
    private boolean isGranted;
    private boolean runsUnprotected;

    public Claim(Core core, Address address, Map<String, Object> members) {
        this(core, address, "claim", members);
    }

    /** The claim of a filter, whose node may have to find the key. */
    public static Claim ofRequest(Core core, Address address, Map<String, Object> members) {
        return new Claim(core, address, OF_MIDDLEWARE, members);
    }

    private Claim(Core core, Address address, String verb, Map<String, Object> members) {
        this.core = core;
        this.address = address;
        this.verb = verb;
        this.members = new HashMap<>(members);
        this.members.put("nonce", nonce);
        this.members.put("holder", Holder.NAME);
        this.members.put("mark", false); // Its holder marks later, or can resume. A claim that says nothing lapses into doubt.
    }

    /** Claims the key, and waits for another caller until {@code waitUntil}. With the mark, a grant need not be marked. */
    public Reply send(boolean withMark, long waitUntil) {
        Reply reply = withMark && core.marks().mayAsk() ? markOrWait(waitUntil) : sendPlain(waitUntil, core.timeoutMs());
        if (reply.is("in_doubt") && freesOwnGrant()) {
            return Replies.local("ended", "the lease ended before its grant arrived, and the key is free again");
        }
        isGranted = reply.is("granted");
        return reply;
    }

    /** Whether a doubt came from a lost grant to this nonce, which is now released. */
    private boolean freesOwnGrant() {
        try {
            return markingSends.isAnyUnanswered() && core.send(release()).is("released");
        } catch (HapaxException e) {
            return false;
        }
    }

    private Call release() {
        if (verb.equals(OF_MIDDLEWARE)) {
            return address.call("http/release", members); // The node finds the key again.
        }
        return address.call("release", Map.of("nonce", nonce));
    }

    /** A claim with this nonce gets the same grant again. */
    public String nonce() {
        return nonce;
    }

    /** When the call that gave the last reply was first sent. */
    public long sentAt() {
        return sentAt;
    }

    private Reply markOrWait(long waitUntil) {
        sentAt = Clock.now();
        notAfterMs = System.currentTimeMillis() + core.timeoutMs();
        var marking = new HashMap<>(members);
        marking.putAll(Map.of("mark", true, "not_after_ms", notAfterMs, "wait_ms", 0));
        core.marks().unreleased().add(this, address);
        Reply reply = core.cluster().send(address.call(verb, marking), core.timeoutMs(), markingSends);

        long timeoutMs = core.timeoutMs();
        if (reply.is("too_late") && reply.flag("definite")) { // This machine's clock is behind.
            core.marks().refused();
            timeoutMs -= Clock.now() - sentAt;
        } else if (!reply.is("in_flight") || waitUntil <= sentAt) {
            return reply;
        }
        if (!markingSends.isAnyUnanswered()) {
            core.marks().unreleased().remove(this);
        }
        return sendPlain(waitUntil, timeoutMs);
    }

    private Reply sendPlain(long waitUntil, long firstTimeoutMs) {
        for (long timeoutMs = firstTimeoutMs; true; timeoutMs = core.timeoutMs()) {
            sentAt = Clock.now();
            long left = Math.max(waitUntil - sentAt, 0);
            members.put("wait_ms", Math.min(left, Cluster.HOLD_MAX_MS));
            Reply reply = core.cluster().send(address.call(verb, members), timeoutMs);
            if (!reply.is("in_flight") || left <= Cluster.HOLD_MAX_MS) {
                return reply;
            }
        }
    }

    /** Keeps {@link #close} from giving the nonce up, which would vouch that nothing has run. */
    public void runsUnprotected() {
        runsUnprotected = true;
    }

    /** It does not block. */
    @Override
    public void close() {
        if (markingSends.isAnyUnanswered() && !isGranted && !runsUnprotected) {
            new GiveUp(core, address, release(), notAfterMs).start();
        }
        core.marks().unreleased().remove(this);
    }
}
