package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.HapaxException;
import hapax.InDoubtException;
import hapax.InFlightException;
import hapax.MismatchException;
import hapax.Reply;
import hapax.UnavailableException;
import hapax.UnrecordedException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;

/** What a request on a route with {@code onlyFlows} shares with the flows that its handler calls. */
public final class RequestFlows {
    /** What a flow without a key takes from the request. {@code caller} and {@code firstSent} may be null. */
    public record Identity(Address address, String fingerprint, String caller, String firstSent) {}

    private static final String MEMBER = "hapax_flows";
    private static final int KEY_BYTES_MAX = 255;
    private static final int CHECKPOINT_BYTES_MAX = 4096;

    private final Identity identity;
    private final Lease lease;
    private final boolean hasEarlierFlows;
    /** The entries of the checkpoint: tenant, operation and the key in hex. Guarded by this. */
    private List<?> called;
    private final Set<String> operations = ConcurrentHashMap.newKeySet();
    /** For each call of a flow that is not known to have ended: why. */
    private final List<HapaxException> unended = new CopyOnWriteArrayList<>();

    /** The checkpoint of {@code lease} is then no longer the handler's. */
    public RequestFlows(Identity identity, Lease lease) {
        this.identity = identity;
        this.lease = lease;
        lease.reserveCheckpoint();
        called = lease.grant().bytes("checkpoint").map(bytes -> new String(bytes, UTF_8))
                .filter(json -> json.startsWith("{\"" + MEMBER + "\""))
                .<List<?>>map(json -> new Reply(Json.object(Json.parse(json))).list(MEMBER)).orElse(List.of());
        hasEarlierFlows = !called.isEmpty();
    }

    /** Whether an earlier attempt has called a flow, so that a node must judge the response. */
    public boolean hasEarlierFlows() {
        return hasEarlierFlows;
    }

    /** Makes sure that the request's checkpoint names a flow. If this throws, the flow must not be claimed. */
    public synchronized void name(Address flow) {
        byte[] key = flow.key().bytes();
        String entry = flow.tenant() + " " + flow.operation() + " " + HexFormat.of().formatHex(key);
        // A node refuses the claim of a longer key, whose entry could displace all others.
        if (key.length > KEY_BYTES_MAX || called.contains(entry)) {
            return;
        }

        var more = new ArrayList<Object>(called);
        more.add(entry);
        while (checkpoint(more).length() > CHECKPOINT_BYTES_MAX) { // It is ASCII.
            more.removeFirst();
        }
        try {
            lease.storeCheckpoint(checkpoint(more));
        } catch (HapaxException e) {
            throw new UnavailableException(Replies.local("unavailable", "the request's checkpoint does not name the flow"),
                    e instanceof UnavailableException it && it.isOutage(), e);
        }
        called = more;
    }

    private static String checkpoint(List<?> entries) {
        return Json.write(Map.of(MEMBER, entries));
    }

    /** Each flow may take it once. */
    public Identity take(String operation) {
        if (!operations.add(operation)) {
            throw new IllegalStateException(
                    "the flow " + operation + " has no key, so a second call in one request would replay the first");
        }
        return identity;
    }

    /** Makes the call of a flow, which counts as unfinished until it is known to have ended, or not to have begun. */
    public <T> T watch(Supplier<T> call) {
        HapaxException running = Replies.unfinished("it is not known to have ended", null);
        unended.add(running);
        try {
            T value = call.get();
            unended.remove(running);
            return value;
        } catch (UnrecordedException e) {
            throw e;
        } catch (RuntimeException e) {
            if (e instanceof HapaxException why && leavesUnfinished(why)) {
                unended.add(why);
            }
            unended.remove(running);
            throw e;
        }
    }

    /** After a refused claim, an earlier attempt may have begun the flow. */
    private static boolean leavesUnfinished(HapaxException e) {
        boolean isRefused = e.getClass() == HapaxException.class && !e.reply().is("invalid") && !e.reply().is("too_large");
        return isRefused || e instanceof InFlightException || e instanceof InDoubtException || e instanceof MismatchException
                || e instanceof UnavailableException;
    }

    /** Why one of the flows has not ended. The client must hear of that, whatever the handler makes of it. */
    public Optional<HapaxException> unfinished() {
        return unended.stream().reduce((_, later) -> later);
    }
}
