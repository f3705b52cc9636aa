package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.HapaxClient;
import hapax.NothingHappenedException;
import hapax.internal.Check;
import hapax.internal.Text;
import jakarta.servlet.http.HttpServletRequest;
import java.math.BigInteger;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The options of one route. Only {@link FilterBuilder} sets them, and a filter gets copies. Null means not set. */
final class Route implements Cloneable {
    static final Function<HttpServletRequest, ?> ONE_CALLER = request -> null;

    private static final KeySource DEFAULT_KEY = new KeySource.Header("idempotency-key");
    private static final Pattern PLAIN_CALLER = Pattern.compile("[a-z0-9._-]{1,63}");
    private static final List<String> NO_CALLERS = List.of("null", "anonymousUser"); // From String.valueOf and Spring Security.

    Function<HttpServletRequest, ?> caller;
    HapaxClient client;
    String tenant;
    String operation = "http";
    List<String> methods = List.of("POST", "PATCH");
    boolean isRequired = true;
    WhenUnavailable unavailable = WhenUnavailable.REFUSE;
    KeySource keyFrom;
    String firstSentFrom;
    Function<HttpServletRequest, Instant> firstSent;
    Webhook webhook;
    OnFailure onFailure;
    List<String> only = List.of();
    List<String> ignore = List.of();
    List<String> fingerprintHeaders = List.of();
    List<String> keepHeaders = List.of();
    List<String> dropHeaders = List.of();
    Map<Integer, Outcome> outcomes = Map.of();
    Long shedWithinMs;
    boolean warns;
    RequestRecovery recovery;
    long recoverAfterMs;
    Predicate<Exception> retryable = NothingHappenedException.class::isInstance;
    Function<HttpServletRequest, String> value = request -> null;
    Function<HttpServletRequest, String> label = request -> null;

    /** Checks the options against each other. */
    void check(PathPattern path) {
        Check.that(caller != null,
                "caller is required: set caller(request -> ...), or oneCaller() if all clients trust each other");
        Check.that(caller == ONE_CALLER || baseTenant().split("/").length < 4,
                "tenant has no room for the caller: 3 segments at most");
        Check.that(only.isEmpty() || ignore.isEmpty(), "ignore must not be combined with only");
        Check.that(Collections.disjoint(keepHeaders, dropHeaders), "a header of dropHeaders is also in keepHeaders");
        Check.that(firstSentHeader().filter(fingerprintHeaders::contains).isEmpty(),
                "the header of firstSentFrom is also in fingerprintHeaders");
        if (keyFrom instanceof KeySource.Variable variable) {
            Check.that(path.has(variable.name()), "keyFrom needs a route with {" + variable.name() + "} in its path");
        }
        if (webhook != null) {
            Check.that(!operation.equals("http"), "a webhook needs an operation of its own");
            Check.that(Stream.of(only, ignore, fingerprintHeaders, keepHeaders, dropHeaders).allMatch(List::isEmpty),
                    "a webhook cannot have only, ignore, fingerprintHeaders, keepHeaders or dropHeaders");
            outcomes.forEach((status, it) -> Check.that(status < 300 || it == Outcome.RELEASE || it == Outcome.IN_DOUBT,
                    "outcomes: " + status + " must be RELEASE or IN_DOUBT, since a webhook remembers only a 2xx"));
        }
    }

    KeySource keySource() {
        if (keyFrom != null) {
            return keyFrom;
        }
        return webhook == null ? DEFAULT_KEY : KeySource.parse(webhook.keyFrom);
    }

    /** The header that {@code firstSentFrom} names, if any. */
    Optional<String> firstSentHeader() {
        return Optional.ofNullable(firstSentFrom).filter(it -> it.startsWith("header:")).map(it -> it.split(":")[1]);
    }

    /** Empty if the request has no caller. */
    Optional<String> tenantOf(HttpServletRequest request) {
        if (caller == ONE_CALLER) {
            return Optional.of(baseTenant());
        }
        return Optional.ofNullable(caller.apply(request)).map(Route::callerName)
                .filter(name -> !name.isBlank() && !NO_CALLERS.contains(name))
                .map(name -> PLAIN_CALLER.matcher(name).matches() ? name : Text.sha256(name.getBytes(UTF_8)))
                .map(segment -> baseTenant() + "/" + segment);
    }

    /** The text of another object may be the same for all callers, or differ for each request. */
    private static String callerName(Object id) {
        Check.that(Stream.of(String.class, UUID.class, Integer.class, Long.class, BigInteger.class)
                        .anyMatch(it -> it.isInstance(id)),
                "caller must return a String, a UUID or an integer, not a " + id.getClass().getName());
        return Check.wellFormed("the caller", id.toString());
    }

    private String baseTenant() {
        return requireNonNullElse(tenant, client.tenant());
    }

    /** The member {@code route} of a call: the options that a node applies. */
    Map<String, Object> members() {
        var members = new HashMap<String, Object>(Map.of("only", only, "ignore", ignore,
                "fingerprint_headers", fingerprintHeaders, "keep_headers", keepHeaders, "drop_headers", dropHeaders));
        members.values().removeIf(List.of()::equals);
        members.put("required", isRequired);
        if (keyFrom instanceof KeySource.Header header) {
            members.put("key_from", "header:" + header.name());
        } else if (keyFrom instanceof KeySource.Body body) {
            members.put("key_from", body.source());
        }
        if (firstSentFrom != null) {
            members.put("first_sent_from", firstSentFrom);
        }
        if (webhook != null) {
            members.put("webhook", word(webhook));
            members.put("on_failure", word(onFailure));
        }
        if (!outcomes.isEmpty()) {
            members.put("outcomes",
                    outcomes.keySet().stream().collect(Collectors.toMap(String::valueOf, it -> word(outcomes.get(it)))));
        }
        if (shedWithinMs != null) {
            members.put("shed_within_ms", shedWithinMs);
        }
        return members;
    }

    private static String word(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT);
    }

    /** A shallow copy is enough, since the builder replaces values and never changes them. */
    @Override
    public Route clone() {
        try {
            return (Route) super.clone();
        } catch (CloneNotSupportedException e) {
            throw new AssertionError(e);
        }
    }
}
