package hapax.internal;

import hapax.HapaxException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** What a request on a route with {@code onlyFlows} shares with the flows that its handler calls. */
public final class RequestFlows {
    /** What a flow without a key takes from the request. {@code caller} and {@code firstSent} may be null. */
    public record Identity(Address address, String fingerprint, String caller, String firstSent) {}

    private final Identity identity;
    private final Set<String> operations = ConcurrentHashMap.newKeySet();
    private volatile HapaxException unfinished;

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

    public void noteUnfinished(HapaxException why) {
        unfinished = why;
    }

    /** Why one of the flows has not ended. The client must hear of that, whatever the handler makes of it. */
    public Optional<HapaxException> unfinished() {
        return Optional.ofNullable(unfinished);
    }
}
