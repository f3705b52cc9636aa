package hapax.internal;

import hapax.Codec;
import hapax.HapaxException;
import hapax.InDoubtException;
import hapax.InFlightException;
import hapax.Key;
import hapax.LostLeaseException;
import hapax.MismatchException;
import hapax.Reply;
import hapax.RevisionConflictException;
import hapax.SpentException;
import hapax.Stored;
import hapax.SupersededException;
import hapax.UnavailableException;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** What replies mean. Only a reply that is known to be a success counts as one. */
public final class Replies {
    private static final Set<String> SUCCESSES = Set.of("granted", "replayed", "renewed", "completed", "already_completed",
            "released", "resolved", "forgotten", "ignored", "state", "page");

    /** The members of a call that nodes before 0.4.0 refuse. */
    private static final Set<String> NEW_MEMBERS = Set.of("types", "queued_at_ms", "route.secret", "holder");

    private Replies() {}

    /** The reply, and what to do about it if only the SDK can know. */
    public static String explain(Reply reply) {
        if (reply.is("mismatch") && reply.list("fields").contains(RequestTypes.FIELD)) {
            return reply + ": the request has the same JSON, but another class or enum, or another field of a collection";
        } else if (reply.is("invalid") && reply.text("field").filter(NEW_MEMBERS::contains).isPresent()) {
            return reply + ": nodes before 0.4.0 do not know " + reply.text("field").orElseThrow() + ", so upgrade the nodes first";
        }
        return reply.toString();
    }

    /** A refusal that no node gave. */
    public static Reply local(String name, String detail) {
        return new Reply(Map.of("reply", name, "detail", detail));
    }

    /** For a flow or a one-step form whose attempt has stopped without the word of a node. */
    public static InFlightException unfinished(String why, Throwable cause) {
        return new InFlightException(local("in_flight", "it is unfinished, and a retry goes on: " + why), cause);
    }

    /** Whether a node has ended the claim of a flow that cannot go on. */
    public static boolean stopsFlow(Reply reply) {
        return reply.is("in_flight") || reply.is("in_doubt");
    }

    public static UnavailableException interrupted(InterruptedException cause) {
        return new UnavailableException(local("unavailable", "the thread was interrupted"), false, cause);
    }

    public static boolean isSuccess(Reply reply) {
        return SUCCESSES.contains(reply.name());
    }

    public static Reply orThrow(Reply reply) {
        if (!isSuccess(reply)) {
            throw exception(reply);
        }
        return reply;
    }

    public static HapaxException exception(Reply reply) {
        return switch (reply.name()) {
            case "in_flight" -> new InFlightException(reply);
            case "in_doubt" -> new InDoubtException(reply);
            case "mismatch" -> new MismatchException(reply);
            case "superseded" -> new SupersededException(reply);
            case "revision_conflict" -> new RevisionConflictException(reply);
            case "spent", "too_old" -> new SpentException(reply, null);
            case "fenced" -> new LostLeaseException(reply, null, null);
            case "ended", "unavailable" -> new UnavailableException(reply, false, null);
            default -> new HapaxException(reply, null);
        };
    }

    public static Key key(Reply reply) {
        return Key.of(reply.bytes("key").orElseThrow());
    }

    public static long token(Reply reply) {
        return Long.parseLong(reply.text("token").orElseThrow());
    }

    static Optional<Stored> checkpoint(Reply reply, Codec codec) {
        return reply.bytes("checkpoint").filter(bytes -> bytes.length > 0).map(bytes -> new Stored(bytes, true, codec));
    }
}
