package hapax.internal;

import hapax.HapaxException;
import hapax.InDoubtException;
import hapax.InFlightException;
import hapax.MismatchException;
import hapax.UnavailableException;
import hapax.UnrecordedException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;

/** What a request on a route with {@code onlyFlows} shares with the flows that its handler calls. */
public final class RequestFlows {
    /** What a flow without a key takes from the request. {@code caller} and {@code firstSent} may be null. */
    public record Identity(Address address, String fingerprint, String caller, String firstSent) {}

    private final Identity identity;
    private final Set<String> operations = ConcurrentHashMap.newKeySet();
    /** For each call of a flow that is not known to have ended: why. */
    private final List<HapaxException> unended = new CopyOnWriteArrayList<>();

    public RequestFlows(Identity identity) {
        this.identity = identity;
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
