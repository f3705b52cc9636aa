package hapax.servlet;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;

import hapax.Answer;
import hapax.HapaxClient;
import hapax.Reply;
import hapax.internal.Check;
import jakarta.servlet.http.HttpServletRequest;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The options of an {@link IdempotencyFilter}, or of one of its routes. An invalid one is an {@link IllegalArgumentException}. */
public final class FilterBuilder {
    private static final String RELEASE_REMEDY =
            "remove it, and let a limiter send Hapax-Outcome: release, or name its status in outcomes";

    /** {@code changes} is null for an exemption. */
    private record Declared(PathPattern path, Consumer<FilterBuilder> changes) {}

    private final List<Declared> declared = new ArrayList<>();
    private final Route route;

    FilterBuilder() {
        this(new Route());
    }

    private FilterBuilder(Route route) {
        this.route = route;
    }

    /**
     * Whose keys a request uses: a String, Integer, Long, BigInteger or UUID, or null to refuse it. A replay does not reach the
     * handler, so this must come from authentication. Either this or {@link #oneCaller} is required.
     */
    public FilterBuilder caller(Function<HttpServletRequest, ?> caller) {
        route.caller = requireNonNull(caller, "caller");
        return this;
    }

    /** All clients share their keys, and can get each other's responses. */
    public FilterBuilder oneCaller() {
        return caller(Route.ONE_CALLER);
    }

    /** Default: {@link HapaxClient#create}, closed with the filter. */
    public FilterBuilder client(HapaxClient client) {
        route.client = requireNonNull(client, "client");
        return this;
    }

    /** The tenant above those of the callers. Default: the client's. */
    public FilterBuilder tenant(String name) {
        route.tenant = Check.tenant(name);
        return this;
    }

    /** Routes with the same operation share their keys and their policy. Default: {@code http}. */
    public FilterBuilder operation(String name) {
        route.operation = Check.operation(name);
        return this;
    }

    /** Does nothing with true, and refuses false: a key is always released only on proof that nothing happened. */
    public FilterBuilder strict(boolean needsProof) {
        Check.that(needsProof, "strict(false) would run a request again after its effect: " + RELEASE_REMEDY);
        return this;
    }

    /** How long a duplicate waits for the first request, up to a minute. Default: 10 seconds. */
    public FilterBuilder waitUpTo(Duration time) {
        route.waitMs = Check.millis("waitUpTo", time);
        Check.that(time.compareTo(Duration.ofMinutes(1)) <= 0, "waitUpTo is over a minute");
        return this;
    }

    /** The largest body, up to 1 GiB. One over 1 MiB is compared byte by byte. Default: 1 MiB. */
    public FilterBuilder requestBytes(int limit) {
        Check.that(limit > 0 && limit <= 1 << 30, "requestBytes is not from 1 to 1 GiB");
        route.requestBytes = limit;
        return this;
    }

    /**
     * Turns the problem document of a refusal into a response in the API's own format. The refusal keeps its other headers, and
     * its status unless the new one is 400 or above.
     */
    public FilterBuilder refusal(Function<Reply, Answer> format) {
        route.refusal = requireNonNull(format, "refusal");
        return this;
    }

    /** The methods that need a key. Any other unsafe method is protected if it brings one. Default: POST and PATCH. */
    public FilterBuilder methods(String... names) {
        route.methods = Stream.of(names).map(name -> name.toUpperCase(Locale.ROOT)).toList();
        Check.that(names.length > 0 && Set.of("POST", "PATCH", "PUT", "DELETE").containsAll(route.methods),
                "methods is not some of POST, PATCH, PUT and DELETE");
        return this;
    }

    /** With false, a request without a key runs unprotected. Default: true. */
    public FilterBuilder required(boolean isRequired) {
        route.isRequired = isRequired;
        return this;
    }

    /** Default: {@link WhenUnavailable#REFUSE}. */
    public FilterBuilder unavailable(WhenUnavailable choice) {
        route.unavailable = requireNonNull(choice, "unavailable");
        return this;
    }

    /** {@code header:NAME}, {@code json:/pointer}, {@code form:NAME} or {@code path:NAME}. Default: Idempotency-Key. */
    public FilterBuilder keyFrom(String source) {
        route.keyFrom = KeySource.parse(source);
        return this;
    }

    /** A key of several parts, each from such a source. A request has all of them or none. */
    public FilterBuilder keyFrom(List<String> sources) {
        route.keyFrom = KeySource.parse(sources);
        return this;
    }

    /** Finds the key in a request and its body, or returns null. */
    public FilterBuilder keyFrom(BiFunction<HttpServletRequest, byte[], String> finder) {
        route.keyFrom = new KeySource.Computed(requireNonNull(finder, "keyFrom"));
        return this;
    }

    /**
     * Where a request has the time at which it was first sent: in its {@code key}, which must then be a UUID of version 7 or a
     * ULID, in {@code header:NAME}, or with {@code header} in Idempotency-First-Sent. A request with a bad time gets 400.
     */
    public FilterBuilder firstSentFrom(String source) {
        if (source.startsWith("header:")) {
            route.firstSentFrom = "header:" + HeaderNames.comparable("firstSentFrom", source.substring("header:".length()));
        } else {
            Check.that(source.equals("key") || source.equals("header"), "firstSentFrom is not key, header or header:NAME");
            route.firstSentFrom = source.equals("key") ? source : "header:idempotency-first-sent";
        }
        return this;
    }

    /** Finds that time with a function, which may read the body. If it returns null, {@link #firstSentFrom} applies. */
    public FilterBuilder firstSent(Function<HttpServletRequest, Instant> finder) {
        route.firstSent = requireNonNull(finder, "firstSent");
        return this;
    }

    /**
     * Handles each event of this sender once, and leaves one that fails in doubt. The route needs an {@link #operation} of its own,
     * and {@link #secret}, {@link #verify} or {@link #verifiedByProxy}.
     */
    public FilterBuilder webhook(Webhook sender) {
        return webhook(sender, OnFailure.IN_DOUBT);
    }

    /** The same, with a choice of what follows a failure. */
    public FilterBuilder webhook(Webhook sender, OnFailure onFailure) {
        route.webhook = requireNonNull(sender, "webhook");
        route.onFailure = requireNonNull(onFailure, "onFailure");
        return this;
    }

    /** The signing secret of the webhook's sender. A node checks each delivery with it, before its key is claimed. */
    public FilterBuilder secret(String signingSecret) {
        Check.that(signingSecret != null && !signingSecret.isBlank(), "secret is empty: give the sender's signing secret");
        route.secret = signingSecret;
        return this;
    }

    /** With true, declares that a proxy or an earlier filter lets only signed deliveries reach the webhook. */
    public FilterBuilder verifiedByProxy(boolean isVerified) {
        route.isVerifiedByProxy = isVerified;
        return this;
    }

    /** Checks the signature of each request before its key is claimed. */
    public FilterBuilder verify(Verifier check) {
        route.verifier = requireNonNull(check, "verify");
        return this;
    }

    /** With true, a webhook replays its whole response, and not only the status. */
    public FilterBuilder keepBody(boolean keeps) {
        route.keepsBody = keeps;
        return this;
    }

    /** With true, a webhook takes an id at another path for the same event, as an endpoint that moves must. */
    public FilterBuilder anyPath(boolean allows) {
        route.allowsAnyPath = allows;
        return this;
    }

    /** Compares only these members of a JSON body. */
    public FilterBuilder only(String... pointers) {
        route.only = pointers("only", pointers);
        return this;
    }

    /** Compares a JSON body without these members. */
    public FilterBuilder ignore(String... pointers) {
        route.ignore = pointers("ignore", pointers);
        return this;
    }

    /** Compares a form and a query without these fields, such as {@code _csrf}. */
    public FilterBuilder ignoreFields(String... names) {
        route.ignoredFields = List.of(names);
        return this;
    }

    /** Also compares these headers of a request. */
    public FilterBuilder fingerprintHeaders(String... names) {
        route.fingerprintHeaders = Stream.of(names).map(name -> HeaderNames.comparable("fingerprintHeaders", name)).toList();
        return this;
    }

    /** Also stores these headers of a response. */
    public FilterBuilder keepHeaders(String... names) {
        route.keepHeaders = Stream.of(names).map(HeaderNames::storable).toList();
        return this;
    }

    /** Does not store these headers of a response. */
    public FilterBuilder dropHeaders(String... names) {
        route.dropHeaders = Stream.of(names).map(HeaderNames::droppable).toList();
        return this;
    }

    /** Overrides what these statuses mean. */
    public FilterBuilder outcomes(Map<Integer, Outcome> byStatus) {
        route.outcomes = Map.copyOf(byStatus);
        byStatus.keySet().forEach(it -> Check.that(it >= 200 && it <= 999, "outcomes: " + it + " is not a status from 200 to 999"));
        return this;
    }

    /** Always refuses: how soon a status came proves nothing. */
    public FilterBuilder shedWithin(Duration time) {
        throw new IllegalArgumentException("shedWithin would run a request again after its effect: " + RELEASE_REMEDY);
    }

    /** Under a policy that only observes, adds {@code Hapax-Would} to responses that enforcing would have changed. */
    public FilterBuilder warn(boolean warns) {
        route.warns = warns;
        return this;
    }

    /**
     * Lets a retry resolve its key if that is in doubt. It needs a route with an operation of its own, and the role
     * {@code resolver}.
     *
     * @param after the time in doubt after which the first attempt can no longer take effect
     */
    public FilterBuilder recover(Duration after, RequestRecovery lookup) {
        route.recoverAfterMs = Check.millis("after", after);
        route.recovery = requireNonNull(lookup, "lookup");
        return this;
    }

    /** Adds exceptions that mean that nothing happened. They release the key, and are left to the framework. */
    public FilterBuilder retryable(Class<? extends Exception> kind) {
        return retryable(kind::isInstance);
    }

    /** The same, by a predicate. */
    public FilterBuilder retryable(Predicate<? super Exception> test) {
        route.retryable = route.retryable.or(test);
        return this;
    }

    /**
     * With true, declares that the handler has no effect outside its flows. Its failure then leaves no doubt, and a flow without a
     * key takes the request's. While a flow is unfinished, the client gets 409, whatever the handler answers.
     */
    public FilterBuilder onlyFlows(boolean hasNoOtherEffect) {
        route.hasOnlyFlows = hasNoOtherEffect;
        return this;
    }

    /**
     * Declares that the handler's effect is one call that gives {@link hapax.Execution#stepKey} to its provider. After an unknown
     * outcome, a retry within this window runs it again.
     */
    public FilterBuilder repeatWithin(Duration window) {
        route.repeatWithinMs = Check.millis("repeatWithin", window);
        return this;
    }

    /** The amount at stake, such as {@code 12.34EUR}, or null. The function may read the body. */
    public FilterBuilder value(Function<HttpServletRequest, String> amount) {
        route.value = requireNonNull(amount, "value");
        return this;
    }

    /** A note for operators, or null. The function may read the body. */
    public FilterBuilder label(Function<HttpServletRequest, String> note) {
        route.label = requireNonNull(note, "label");
        return this;
    }

    /**
     * Changes the filter's options for a path below the context path. {@code {id}} matches one segment, and {@code {*rest}} all
     * that remain. The first route or exemption that matches applies; without one, the filter's own options do.
     */
    public FilterBuilder route(String path, Consumer<FilterBuilder> changes) {
        declared.add(new Declared(new PathPattern(path), requireNonNull(changes, "changes")));
        return this;
    }

    /** Leaves a path unprotected, in exactly this spelling. */
    public FilterBuilder exempt(String path) {
        declared.add(new Declared(new PathPattern(path), null));
        return this;
    }

    public IdempotencyFilter build() {
        return build(true);
    }

    /**
     * For the Spring Boot starter only: a request without a route needs no key, but is protected if it brings one.
     *
     * @hidden
     */
    public IdempotencyFilter buildForRoutes() {
        return build(false);
    }

    private IdempotencyFilter build(boolean areAllChosen) {
        Route fallback = route.clone();
        HapaxClient ownClient = route.client == null ? HapaxClient.create() : null;
        fallback.client = requireNonNullElse(route.client, ownClient);
        fallback.check(new PathPattern("/"));
        var entries = declared.stream().map(it -> new Routes.Entry(it.path, it.changes == null ? null : derive(fallback, it)));
        return new IdempotencyFilter(new Routes(entries.toList(), fallback, areAllChosen), ownClient);
    }

    private static Route derive(Route fallback, Declared declaration) {
        try {
            var builder = new FilterBuilder(fallback.clone());
            builder.route.keyFrom = null;
            builder.route.firstSentFrom = null;
            builder.route.firstSent = null;
            builder.route.outcomes = null;
            declaration.changes.accept(builder);
            Check.that(builder.declared.isEmpty(), "a route cannot have routes");
            Route derived = builder.route.clone();
            Route parent = derived.webhook == null ? fallback : new Route(); // A webhook does not inherit these four.
            derived.keyFrom = derived.keyFrom == null ? parent.keyFrom : derived.keyFrom;
            derived.firstSentFrom = derived.firstSentFrom == null ? parent.firstSentFrom : derived.firstSentFrom;
            derived.firstSent = derived.firstSent == null ? parent.firstSent : derived.firstSent;
            derived.outcomes = derived.outcomes == null ? parent.outcomes : derived.outcomes;
            derived.check(declaration.path);
            return derived;
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException("route " + declaration.path + ": " + e.getMessage(), e);
        }
    }

    private static List<String> pointers(String option, String... pointers) {
        Check.that(Stream.of(pointers).allMatch(it -> it.startsWith("/")), option + " takes JSON pointers, such as /amount");
        return List.of(pointers);
    }
}
