package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.Answer;
import hapax.HapaxClient;
import hapax.NothingHappenedException;
import hapax.Reply;
import hapax.internal.Check;
import hapax.internal.Log;
import hapax.internal.Text;
import jakarta.servlet.http.HttpServletRequest;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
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
    private static final List<String> DEFAULT_METHODS = List.of("POST", "PATCH");
    private static final List<String> SAFE_METHODS = List.of("GET", "HEAD", "OPTIONS", "TRACE", "");

    Function<HttpServletRequest, ?> caller;
    boolean isCallerId;
    HapaxClient client;
    String tenant;
    String operation = "http";
    Boolean strict;
    List<String> methods;
    boolean isRequired = true;
    boolean isOptionalMethod;
    long waitMs = 10_000;
    int requestBytes = RequestBody.SENT_BYTES_MAX;
    Function<Reply, Answer> refusal;
    WhenUnavailable unavailable = WhenUnavailable.REFUSE;
    KeySource keyFrom;
    String firstSentFrom;
    Function<HttpServletRequest, Instant> firstSent;
    Webhook webhook;
    OnFailure onFailure;
    Verifier verifier;
    boolean keepsBody;
    boolean allowsAnyPath;
    List<String> only = List.of();
    List<String> ignore = List.of();
    List<String> ignoredFields = List.of();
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
        keySource().variables().forEach(it -> Check.that(path.has(it), "keyFrom needs a route with {" + it + "} in its path"));
        Check.that(requestBytes <= RequestBody.SENT_BYTES_MAX || !keySource().isInBody(),
                "requestBytes over 1 MiB needs a key that is not in the body, or a function in keyFrom");
        Check.that(webhook != null || !(keepsBody || allowsAnyPath), "keepBody and anyPath need webhook");
        Check.that(verifier != null || !keepsBody, "keepBody needs verify: otherwise an event's id is enough to get the body");
        if (webhook != null) {
            Check.that(!operation.equals("http"), "a webhook needs an operation of its own");
            Check.that(Stream.of(only, ignore, fingerprintHeaders, keepHeaders, dropHeaders).allMatch(List::isEmpty),
                    "a webhook cannot have only, ignore, fingerprintHeaders, keepHeaders or dropHeaders");
            outcomes.forEach((status, it) -> Check.that(status < 300 || it == Outcome.RELEASE || it == Outcome.IN_DOUBT,
                    "outcomes: " + status + " must be RELEASE or IN_DOUBT, since a webhook remembers only a 2xx"));
        }
    }

    /** Logs the options that are allowed, but not safe. */
    void warn() {
        if (strict == null) {
            Log.warningOnce("strict is not set: a request that gets 404, 409, 429 or a quick 503 after its effect runs again. "
                    + "Set strict(true), or strict(false) to keep this");
        }
        if (webhook != null && recovery != null && verifier == null) {
            Log.warningOnce("the webhook " + operation + " has recover without verify: a forged delivery can release a key");
        }
    }

    boolean isStrict() {
        return Boolean.TRUE.equals(strict);
    }

    /** The options for a request with these methods, as sent and as overridden. Empty if none of them is protected. */
    Optional<Route> forMethods(Set<String> sent) {
        boolean isSigned = webhook != null && verifier != null; // Its handler relies on that, whatever the method.
        if (isSigned || !Collections.disjoint(requireNonNullElse(methods, DEFAULT_METHODS), sent)) {
            return Optional.of(this);
        } else if (methods != null || !isStrict() || SAFE_METHODS.containsAll(sent)) {
            return Optional.empty();
        }
        Route optional = clone();
        optional.isOptionalMethod = true;
        return Optional.of(optional);
    }

    boolean needsKey() {
        return isRequired && !isOptionalMethod;
    }

    /** An optional key in a misspelt header would protect nothing. */
    void noteKeyHeader(KeySource.Header header, boolean isPresent) {
        if (!isRequired && !header.equals(DEFAULT_KEY)) {
            Log.warningUnlessSeen(isPresent, "keyFrom of " + operation + " names header:" + header.name()
                    + ", which no request has had yet: check its spelling");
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
        return Callers.name(caller.apply(request), request, isCallerId)
                .map(name -> PLAIN_CALLER.matcher(name).matches() ? name : Text.sha256(name.getBytes(UTF_8)))
                .map(segment -> baseTenant() + "/" + segment);
    }

    private String baseTenant() {
        return requireNonNullElse(tenant, client.tenant());
    }

    /** The member {@code route} of a call: the options that a node applies. */
    Map<String, Object> members() {
        var members = new HashMap<String, Object>(Map.of("only", only, "ignore", ignore,
                "fingerprint_headers", fingerprintHeaders, "keep_headers", keepHeaders, "drop_headers", dropHeaders));
        members.values().removeIf(List.of()::equals);
        members.putAll(Map.of("strict", isStrict(), "keep_body", keepsBody, "any_path", allowsAnyPath));
        members.values().removeIf(Boolean.FALSE::equals); // An older node does not know these.
        members.put("required", needsKey());
        Optional.ofNullable(keyFrom).map(KeySource::member).ifPresent(source -> members.put("key_from", source));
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
