package hapax.internal;

import hapax.Reply;
import java.util.Map;
import java.util.function.Function;

/** The members of {@code http/end} or {@code http/resolve}. A node of version 0.2.0 gets them in the form that it knows. */
public record HttpEnding(Map<String, Object> members) implements Ending {
    @Override
    public Reply deliver(Function<Map<String, Object>, Reply> send) {
        Reply reply = send.apply(members);
        if (OlderNodes.hasRefused(reply, members)) {
            reply = send.apply(OlderNodes.withoutNewMembers(members));
        }
        HttpForm.logWarnings(reply);
        return reply;
    }
}
