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

    static final KeySource.Header DEFAULT_KEY = new KeySource.Header("idempotency-key");
    private static final Pattern PLAIN_CALLER = Pattern.compile("[a-z0-9._-]{1,63}");
    private static final List<String> DEFAULT_METHODS = List.of("POST", "PATCH");
    private static final List<String> SAFE_METHODS = List.of("GET", "HEAD", "OPTIONS", "TRACE", "");

    Function<HttpServletRequest, ?> caller;
    HapaxClient client;
    String tenant;
    String operation = "http";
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
    String secret;
    boolean isVerifiedByProxy;
    boolean keepsBody;
    boolean allowsAnyPath;
    List<String> only = List.of();
    List<String> ignore = List.of();
    List<String> ignoredFields = List.of();
    List<String> fingerprintHeaders = List.of();
    List<String> keepHeaders = List.of();
    List<String> dropHeaders = List.of();
    Map<Integer, Outcome> outcomes = Map.of();
    boolean warns;
    boolean hasOnlyFlows;
    Long repeatWithinMs;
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
        Check.that(webhook != null || (secret == null && !isVerifiedByProxy), "secret and verifiedByProxy need webhook");
        Check.that(secret == null || isAlwaysSentToANode(),
                "a node checks secret, so it excludes unavailable(PASS), required(false) and requestBytes over 1 MiB: use verify");
        Check.that(!hasOnlyFlows || (repeatWithinMs == null && recovery == null),
                "onlyFlows must not be combined with repeatWithin or recover: give each step its own");
        if (webhook != null) {
            Check.that(!operation.equals("http"), "a webhook needs an operation of its own");
            Check.that(checksSignatures() || isVerifiedByProxy, "a forged delivery could take the key of a real one: "
                    + "give the sender's secret(...), or verify(...), or verifiedByProxy(true) if a proxy checks the signature");
            Check.that(Stream.of(only, ignore, fingerprintHeaders, keepHeaders, dropHeaders).allMatch(List::isEmpty),
                    "a webhook cannot have only, ignore, fingerprintHeaders, keepHeaders or dropHeaders");
            outcomes.forEach((status, it) -> Check.that(status < 300 || it == Outcome.RELEASE || it == Outcome.IN_DOUBT,
                    "outcomes: " + status + " must be RELEASE or IN_DOUBT, since a webhook remembers only a 2xx"));
        }
    }

    /** Whether a failure of the handler may leave a doubt. */
    boolean marks() {
        return onFailure != OnFailure.RETRY && !hasOnlyFlows && repeatWithinMs == null;
    }

    private boolean isAlwaysSentToANode() {
        return unavailable == WhenUnavailable.REFUSE && isRequired && requestBytes <= RequestBody.SENT_BYTES_MAX;
    }

    /** Its handler relies on that, whatever the request's method or type. */
    boolean checksSignatures() {
        return verifier != null || secret != null;
    }

    /** The options for a request with these methods, as sent and as overridden. Empty if the route is not for any of them. */
    Optional<Route> forMethods(Set<String> sent) {
        if ((webhook != null && checksSignatures()) || !Collections.disjoint(requireNonNullElse(methods, DEFAULT_METHODS), sent)) {
            return Optional.of(this);
        } else if (methods != null || areSafe(sent)) {
            return Optional.empty();
        }
        return Optional.of(withOptionalKey());
    }

    static boolean areSafe(Set<String> methods) {
        return SAFE_METHODS.containsAll(methods);
    }

    /** The options for an unsafe method that {@code methods} leaves out. */
    Route forOtherMethods() {
        // A key in the path or the body names an object, which other methods may change many times.
        return keySource() instanceof KeySource.Header ? withOptionalKey() : defaults();
    }

    private Route withOptionalKey() {
        Route optional = clone();
        optional.isOptionalMethod = true;
        optional.recovery = webhook == null ? null : recovery; // It looks up the effect of another method.
        return optional;
    }

    /** The options for a request that no route is for: only who the caller is, and how to serve it, stay as they are here. */
    Route defaults() {
        var defaults = new Route();
        defaults.isOptionalMethod = true;
        defaults.caller = caller;
        defaults.client = client;
        defaults.tenant = tenant;
        defaults.waitMs = waitMs;
        defaults.requestBytes = requestBytes;
        defaults.refusal = refusal;
        defaults.ignoredFields = ignoredFields;
        defaults.fingerprintHeaders = fingerprintHeaders;
        return defaults;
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

    String tenantOf(String caller) {
        return baseTenant() + "/" + (PLAIN_CALLER.matcher(caller).matches() ? caller : Text.sha256(caller.getBytes(UTF_8)));
    }

    String baseTenant() {
        return requireNonNullElse(tenant, client.tenant());
    }

    /** The member {@code route} of a call: the options that a node applies. */
    Map<String, Object> members() {
        var members = new HashMap<String, Object>(Map.of("only", only, "ignore", ignore,
                "fingerprint_headers", fingerprintHeaders, "keep_headers", keepHeaders, "drop_headers", dropHeaders));
        members.values().removeIf(List.of()::equals);
        members.putAll(Map.of("keep_body", keepsBody, "any_path", allowsAnyPath, "only_flows", hasOnlyFlows));
        members.values().removeIf(Boolean.FALSE::equals);
        members.put("strict", true); // A node of 0.3.0 needs it.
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
        if (secret != null) {
            members.put("secret", secret);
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
