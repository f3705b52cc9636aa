package hapax.servlet;

import hapax.Answer;
import hapax.HapaxException;
import hapax.Key;
import hapax.Recovery;
import hapax.Reply;
import hapax.UnavailableException;
import hapax.internal.Address;
import hapax.internal.Claim;
import hapax.internal.Clock;
import hapax.internal.Cluster;
import hapax.internal.Core;
import hapax.internal.HttpForm;
import hapax.internal.Lease;
import hapax.internal.Log;
import hapax.internal.Replies;
import hapax.internal.RequestFlows;
import hapax.internal.Resolver;
import hapax.internal.Text;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Decides whether one request runs: steps 2 to 6 of the middleware protocol. Its copy of the body ends with it. */
final class Admission {
    private static final long CALL_TIMEOUT_MS = 2000;
    private static final long LEASE_MS = 10_000;
    private static final int LAPSED_GRANTS_MAX = 3;
    private static final int LABEL_BYTES_MAX = 256;
    /** A claim that is given up stays in memory until its release is confirmed, so a larger request is marked apart. */
    private static final int MARKING_BYTES_MAX = 16 << 10;

    sealed interface Decision {}

    /** A replay or a refusal. */
    record Respond(Answer answer) implements Decision {}

    /** The handler runs unprotected. */
    record Pass(HttpServletRequest request) implements Decision {}

    /** The handler runs under the lease, which the receiver must end. {@code flows} is null without {@code onlyFlows}. */
    record Run(HttpServletRequest request, Lease lease, Reply grant, RequestFlows flows) implements Decision {}

    private final Route route;
    private final KeySource source;
    private final Routes.Match match;
    private final Core core;
    private final HttpServletRequest request;
    private RequestBody body;
    private String callerName;

    Admission(Routes.Match match, HttpServletRequest request) {
        route = match.route();
        source = route.keySource();
        this.match = match;
        core = route.client.core().withTimeout(CALL_TIMEOUT_MS);
        this.request = request;
    }

    Decision decide() {
        if (Routes.isGrpc(request) && !route.checksSignatures()) { // Any sender can call its request gRPC.
            boolean hasKey = Stream.concat(source.headers().stream(), Route.DEFAULT_KEY.headers().stream())
                    .anyMatch(name -> request.getHeader(name) != null);
            return hasKey ? new Respond(Refusals.UNPROTECTABLE) : new Pass(request);
        }

        // A client that sends Idempotency-Key expects protection, so a node takes it where an optional key is absent.
        boolean hasSpareKey = !route.needsKey() && request.getHeader(Route.DEFAULT_KEY.name()) != null;
        boolean lacksHeader = false;
        if (source instanceof KeySource.Header header) {
            boolean hasHeader = request.getHeader(header.name()) != null;
            route.noteKeyHeader(header, hasHeader);
            lacksHeader = !hasHeader && !hasSpareKey;
            if (lacksHeader && (route.needsKey() || route.verifier == null)) {
                return withoutKey(header.name(), request);
            }
        }

        try {
            body = RequestBody.read(request, route.requestBytes); // Before the application's functions can consume a form.
        } catch (IOException e) {
            return new Respond(Refusals.UNREADABLE);
        }
        if (body.bytes().length > route.requestBytes) {
            return new Respond(Refusals.tooLarge(route.requestBytes));
        } else if (!isSigned()) {
            return new Respond(Refusals.UNVERIFIED);
        } else if (lacksHeader) {
            return new Pass(view());
        }

        Key key = null;
        if (source instanceof KeySource.Variable || source instanceof KeySource.Computed) {
            String found = findKey();
            if (found != null) {
                key = Key.of(found);
            } else if (!hasSpareKey) {
                return withoutKey("key", view());
            }
        }
        String tenant = route.baseTenant();
        if (route.caller != Route.ONE_CALLER) {
            Optional<String> caller = Callers.name(route.caller.apply(view()));
            if (caller.isEmpty() || Callers.isUnstable(caller.get(), request)) {
                return new Respond(caller.isEmpty() ? Refusals.NO_CALLER : Refusals.UNSTABLE_CALLER);
            }
            callerName = caller.get();
            tenant = route.tenantOf(callerName);
        }

        var address = new Address(tenant, route.operation, key, traceparent());
        core.marks().exitHook().enter(this, address, false);
        try {
            return claim(address, claimMembers());
        } finally {
            core.marks().exitHook().remove(this);
        }
    }

    private boolean isSigned() {
        try {
            return route.verifier == null || route.verifier.isSigned(view(), body.bytes().clone());
        } catch (Exception e) {
            Log.warningOnce("verify of " + route.operation + " threw " + e.getClass().getName() + ", which refuses the request");
            return false;
        }
    }

    /** The request, with its body still to be read. */
    private HttpServletRequest view() {
        return new BufferedRequest(request, body);
    }

    private String findKey() {
        return source instanceof KeySource.Computed computed
                ? computed.finder().apply(view(), body.bytes()) : match.variables().get(((KeySource.Variable) source).name());
    }

    private Decision withoutKey(String field, HttpServletRequest passed) {
        return route.needsKey() ? new Respond(Refusals.noKey(field)) : new Pass(passed);
    }

    private String traceparent() {
        String current = core.traceparent();
        List<String> sent = Collections.list(request.getHeaders("traceparent"));
        return current == null && sent.size() == 1 ? sent.get(0) : current;
    }

    private Map<String, Object> claimMembers() {
        Map<String, Object> http = ClaimMembers.http(match, request, body.bytes());
        var members = new HashMap<String, Object>(Map.of("route", route.members(), "http", http, "lease_ms", LEASE_MS));
        Optional.ofNullable(route.repeatWithinMs).ifPresent(windowMs -> members.put("repeat_within_ms", windowMs));
        members.put("value", route.value.apply(view()));
        Optional.ofNullable(route.label.apply(view())).ifPresent(label -> members.put("label", Text.clip(label, LABEL_BYTES_MAX)));
        Optional.ofNullable(route.firstSent).map(it -> it.apply(view())).ifPresent(it -> members.put("first_sent", it.toString()));
        return members;
    }

    private Decision claim(Address address, Map<String, Object> members) {
        long until = Clock.now() + route.waitMs;
        boolean mayRecover = route.recovery != null;
        int lapsed = 0;
        Reply reply = null;
        while (true) {
            long sentAt = Clock.now();
            boolean waits = reply != null && reply.is("in_flight");
            boolean withMark = !waits && route.marks() && body.bytes().length <= MARKING_BYTES_MAX;
            try (var claim = Claim.ofRequest(core, address, members)) {
                try {
                    reply = claim.send(withMark, waits ? Math.min(until, sentAt + Cluster.HOLD_MAX_MS) : sentAt);
                } catch (UnavailableException e) {
                    return waits ? respond(address, reply) : unavailable(claim, address, e, reply == null && e.isOutage());
                }
                HttpForm.logWarnings(reply);
                if (reply.is("granted")) {
                    return begin(new Lease(core, address.withKey(Replies.key(reply)), members, reply, claim.sentAt()), members);
                }
            }

            if (reply.is("without_key")) {
                return new Pass(view());
            }
            boolean claimsAgain = switch (reply.name()) {
                case "in_flight" -> until - sentAt > (waits ? Cluster.HOLD_MAX_MS : 0);
                case "ended" -> ++lapsed < LAPSED_GRANTS_MAX;
                case "in_doubt" -> mayRecover && recover(address.withKey(Replies.key(reply)), reply);
                default -> false;
            };
            if (!claimsAgain) {
                return respond(address, reply);
            }
            mayRecover &= !reply.is("in_doubt");
        }
    }

    private boolean recover(Address address, Reply reply) {
        Recovery<Answer> recovery = doubt -> route.recovery.lookUp(view(), doubt);
        return new Resolver(core, recovery, route.recoverAfterMs, null, route.members(), null).recover(address, reply);
    }

    private Decision begin(Lease lease, Map<String, Object> members) {
        try {
            RequestFlows flows = route.hasOnlyFlows ? flows(lease, members) : null;
            lease.begin(route.marks());
            return new Run(view(), lease, lease.grant(), flows);
        } catch (HapaxException | IllegalStateException e) {
            Log.warning("a request for " + lease + " is refused: " + e.getMessage());
            return new Respond(Refusals.UNAVAILABLE);
        }
    }

    private RequestFlows flows(Lease lease, Map<String, Object> members) {
        String fingerprint = lease.grant().text("fingerprint").orElseThrow();
        return new RequestFlows(
                new RequestFlows.Identity(lease.address(), fingerprint, callerName, (String) members.get("first_sent")), lease);
    }

    private Decision unavailable(Claim claim, Address address, UnavailableException failure, boolean mayPass) {
        boolean passes = mayPass && route.unavailable == WhenUnavailable.PASS;
        if (passes) {
            claim.runsUnprotected();
        }
        Log.warning("a request for " + address + (passes ? " runs unprotected: " : " is refused: ") + failure.getMessage());
        return passes ? new Pass(view()) : new Respond(Refusals.UNAVAILABLE);
    }

    private Decision respond(Address address, Reply reply) {
        return new Respond(HttpForm.answer(reply).map(answer -> withTimeOfLookup(answer, reply)).orElseGet(() -> {
            Log.error("a claim for " + address + " failed: " + Replies.explain(reply));
            return Refusals.notClaimed(reply.name());
        }));
    }

    /** A retry resolves a doubt once the lookup is due, so that refusal says when. */
    private Answer withTimeOfLookup(Answer answer, Reply reply) {
        if (!reply.is("in_doubt") || route.recovery == null) {
            return answer;
        }
        long nowMs = reply.object("witness").flatMap(witness -> witness.number("time_ms")).orElse(0L);
        long ageMs = Math.max(nowMs - reply.number("since_ms").orElseThrow(), 0);
        return Refusals.withRetryAfter(answer, route.recoverAfterMs - ageMs);
    }
}
