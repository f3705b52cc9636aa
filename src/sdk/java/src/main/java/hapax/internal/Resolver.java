package hapax.internal;

import static java.util.Objects.requireNonNullElse;

import hapax.Answer;
import hapax.Doubt;
import hapax.NothingHappenedException;
import hapax.Recovery;
import hapax.RejectException;
import hapax.Reply;
import hapax.UnavailableException;
import java.lang.reflect.Type;
import java.net.http.HttpResponse;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Asks the application about a doubt, and sends its verdict.
 *
 * @param retentionMs null for the policy's
 * @param route the options of a filter's route; null outside a filter
 * @param type the declared type of a result; null if it is not known
 */
public record Resolver(Core core, Recovery<?> recovery, long afterMs, Long retentionMs, Map<String, Object> route, Type type) {
    private static final List<String> FOREIGN_RESPONSES =
            List.of("org.springframework.http.ResponseEntity", "jakarta.ws.rs.core.Response", "okhttp3.Response");

    /** What became of one doubt. */
    public enum Verdict { COMPLETED, RELEASED, UNKNOWN, NOT_DUE, CHANGED, FAILED }

    private record Decision(Verdict verdict, String verb, Ending ending) {}

    /** Handles the reply {@code in_doubt}. Returns whether a verdict was sent, so that the caller must claim again. */
    public boolean recover(Address address, Reply doubt) {
        if (!isDue(doubt, doubt.object("witness").flatMap(witness -> witness.number("time_ms")))) {
            return false;
        }
        Decision decision = decide(address, doubt);
        if (decision.ending != null) {
            send(address, doubt, decision, "recover");
        }
        return decision.ending != null;
    }

    /** Handles a row of a listing. */
    public Verdict reconcile(Address address, Reply row) {
        if (!isDue(row, row.number("time_ms"))) {
            return Verdict.NOT_DUE;
        }
        Decision decision = decide(address, row);
        return decision.ending == null ? decision.verdict : send(address, row, decision, "reconcile");
    }

    /** Both times are the log's: this machine's clock may be wrong. */
    private boolean isDue(Reply doubt, Optional<Long> now) {
        return now.flatMap(time -> doubt.number("since_ms").map(since -> time - since >= afterMs)).orElse(false);
    }

    /** The doubt of the reply {@code in_doubt}, or of a row. */
    public Doubt doubtOf(Address address, Reply reply) {
        OptionalLong revision = reply.revisions().map(it -> OptionalLong.of(it.last())).orElseGet(() -> reply.revision("revision"));
        return new Doubt(address.tenant(), address.operation(), address.key(), Replies.token(reply),
                reply.number("attempt").orElseThrow(), Instant.ofEpochMilli(reply.number("since_ms").orElseThrow()), revision,
                Replies.checkpoint(reply, core.codec()), reply.text("label"), reply.text("value"), reply.text("release_reason"),
                reply.text("step_key").orElse(""));
    }

    private Decision decide(Address address, Reply reply) {
        Doubt doubt = doubtOf(address, reply);
        try {
            return ask(address, doubt);
        } catch (Exception e) {
            if (e instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            Log.error("looking up " + address + " failed, and it stays in doubt", e);
            return new Decision(Verdict.FAILED, null, null);
        }
    }

    private Decision ask(Address address, Doubt doubt) throws Exception {
        Object found;
        try {
            found = recovery.lookUp(doubt);
        } catch (Exception e) {
            Throwable cause = Failures.unwrap(e);
            if (!Failures.speaksForAll(e, Failures::unwrapOnce, Resolver::isVerdict)) {
                throw e;
            } else if (cause instanceof NothingHappenedException) {
                return new Decision(Verdict.RELEASED, "resolve", Ending.of(Map.of()));
            } else if (cause instanceof RejectException rejection) {
                Object why = rejection.result();
                return completion(address, "rejected",
                        why instanceof Answer answer ? answer.withHeader(HttpForm.OUTCOME_HEADER, "rejected") : why);
            }
            throw e;
        }
        return content(found).map(value -> {
            Decision decision = completion(address, "success", value);
            return decision.ending instanceof Result result && provesNothing(value, result) ? null : decision;
        }).orElse(new Decision(Verdict.UNKNOWN, null, null));
    }

    /** What a lookup has returned, unless that is nothing or a failed call. */
    public static Optional<Object> content(Object returned) {
        Object found = returned;
        while (found instanceof Optional<?> optional) {
            found = optional.orElse(null);
        }
        if (found == null || (found instanceof HttpResponse<?> response && response.statusCode() / 100 != 2)) {
            return Optional.empty();
        }
        for (String name : FOREIGN_RESPONSES) {
            Check.that(!Lazy.inherits(found.getClass(), name), "check the status of the " + name + ", and return its content");
        }
        return Optional.of(found);
    }

    /** An empty result is how many searches say that they have found nothing. */
    public static boolean provesNothing(Object found, Result result) {
        return result.isEmpty() && !(found instanceof Record);
    }

    private static boolean isVerdict(Throwable thrown) {
        return thrown instanceof NothingHappenedException || thrown instanceof RejectException;
    }

    private Decision completion(Address address, String outcome, Object value) {
        if (value instanceof Answer answer) {
            var http = HttpForm.response(answer.status(), answer.headers(), answer.body());
            Ending ending = Ending.of(Map.of("http", http, "route", requireNonNullElse(route, Map.of())));
            return new Decision(Verdict.COMPLETED, "http/resolve", ending);
        }
        Check.that(route == null, "a filter can replay only an Answer: return one with a 4xx status to reject");
        Type declared = type != null && outcome.equals("success") ? type : Types.widest(value);
        Result result = Result.encode(core, address, outcome, value, declared, retentionMs);
        Check.that(result.bytes() != null, "its result cannot be stored, and no caller would get it: convert it, or set a codec");
        return new Decision(Verdict.COMPLETED, "resolve", result);
    }

    /** A doubt whose time has moved on during the lookup stands for a run that the lookup may not have seen. */
    private Reply release(Address address, Reply doubt, Map<String, Object> members) {
        var conditional = new HashMap<>(members);
        conditional.put("since_ms", doubt.number("since_ms").orElseThrow());
        return core.send(address.call("resolve", conditional));
    }

    private Verdict send(Address address, Reply doubt, Decision decision, String reason) {
        Reply reply;
        try {
            reply = decision.ending.deliver(content -> {
                var members = new HashMap<>(content);
                members.put("token", doubt.text("token").orElseThrow());
                members.put("reason", reason);
                if (decision.verb.equals("resolve")) {
                    members.put("verdict", decision.verdict == Verdict.RELEASED ? "release" : "complete");
                }
                return decision.verdict == Verdict.RELEASED
                        ? release(address, doubt, members) : core.send(address.call(decision.verb, members));
            });
        } catch (UnavailableException e) {
            reply = e.reply();
        }
        HttpForm.logWarnings(reply);
        return switch (reply.name()) {
            case "resolved" -> decision.verdict;
            case "changed", "not_in_doubt", "conflict", "fenced" -> Verdict.CHANGED;
            default -> {
                Log.error("resolving " + address + " failed: " + reply);
                yield Verdict.FAILED;
            }
        };
    }
}
