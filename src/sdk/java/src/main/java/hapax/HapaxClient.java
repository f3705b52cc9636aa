package hapax;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import hapax.internal.Address;
import hapax.internal.Call;
import hapax.internal.Check;
import hapax.internal.Clock;
import hapax.internal.Core;
import hapax.internal.Encoder;
import hapax.internal.ExitHook;
import hapax.internal.Holder;
import hapax.internal.Json;
import hapax.internal.Lease;
import hapax.internal.Progress;
import hapax.internal.Pruning;
import hapax.internal.Replies;
import hapax.internal.RequestTypes;
import hapax.internal.Resolver;
import hapax.internal.RevisionMembers;
import hapax.internal.Text;
import java.net.URLEncoder;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.sql.DataSource;

/**
 * A client of one cluster. Create one, share it between threads, and close it before the process ends.
 *
 * <pre>{@code
 * Receipt receipt = client.once("payments.charge", order.id(), order, Receipt.class)
 *         .execute(execution -> bank.charge(order)).value();
 * }</pre>
 */
public final class HapaxClient implements AutoCloseable {
    private static final Duration CLOSE_TIMEOUT = Duration.ofMillis(ExitHook.WORK_TIMEOUT_MS);

    private final Core core;
    private final String tenant;

    HapaxClient(Core core, String tenant) {
        this.core = core;
        this.tenant = Check.tenant(tenant);
    }

    /** A client as {@code HAPAX_NODES}, {@code HAPAX_TENANT} and {@code HAPAX_SECURITY_DIR} describe it. */
    public static HapaxClient create() {
        return builder().build();
    }

    public static ClientBuilder builder() {
        return new ClientBuilder();
    }

    public String tenant() {
        return tenant;
    }

    /** A cheap view of this client for another tenant. Closing either closes both. */
    public HapaxClient withTenant(String other) {
        return new HapaxClient(core, other);
    }

    /**
     * Describes work that runs once for this key. Nothing is sent before {@link Once#execute}.
     *
     * @param request what defines the request; the same key with another one is a {@link MismatchException}
     * @throws IllegalArgumentException if the request is null or has no faithful form, or the result could not be rebuilt
     */
    public <T> Once<T> once(String operation, String key, Object request, Class<T> result) {
        return once(operation, Key.of(key), request, result);
    }

    /** The same, for a key of any bytes. */
    public <T> Once<T> once(String operation, Key key, Object request, Class<T> result) {
        return new Once<>(core, address(operation, key), request, result);
    }

    /** The same, for a generic result. */
    public <T> Once<T> once(String operation, String key, Object request, TypeRef<T> result) {
        return once(operation, Key.of(key), request, result);
    }

    /** The same, for a key of any bytes and a generic result. */
    public <T> Once<T> once(String operation, Key key, Object request, TypeRef<T> result) {
        return new Once<>(core, address(operation, key), request, result.type());
    }

    /**
     * Describes work with several effects, which a retry or a {@link Worker} finishes after a crash.
     *
     * @param argument its class; the argument is stored until the flow ends
     */
    public <A, T> FlowBuilder<A, T> flow(String operation, Class<A> argument, Class<T> result) {
        return new FlowBuilder<>(this, Check.operation(operation), argument, result);
    }

    /** The same, for a generic argument or result. */
    public <A, T> FlowBuilder<A, T> flow(String operation, TypeRef<A> argument, TypeRef<T> result) {
        return new FlowBuilder<>(this, Check.operation(operation), argument.type(), result.type());
    }

    /**
     * Deletes the rows of {@code hapax_steps} that no attempt can need any more. Call it daily.
     *
     * @return how many it has deleted
     */
    public long prune(DataSource source) throws SQLException {
        return prune(Database.of(source));
    }

    /** The same, for transactions that a framework manages. */
    public long prune(Database database) throws SQLException {
        return Pruning.run(core, database, System.currentTimeMillis());
    }

    /**
     * Sends one verb with the members of the HTTP API. A claim gets a nonce. {@code request}, {@code result} and
     * {@code checkpoint} are bytes or go through the codec, and {@code token} may be a number. {@code revision} and
     * {@code expect} are integers or their digits. A claim whose lease ends is in doubt, unless it had {@code mark: false}.
     *
     * @throws HapaxException for every refusal; a replay is none, whatever its outcome
     */
    public Reply call(Verb verb, String operation, Key key, Map<String, ?> members) {
        var body = new HashMap<String, Object>();
        if (verb == Verb.CLAIM) {
            core.obligations().requireOpen();
            Progress.noteClaim();
            body.put("nonce", UUID.randomUUID().toString());
            body.put("holder", Holder.NAME);
        }
        members.forEach((name, value) -> body.putAll(member(name, value)));
        if (verb == Verb.CLAIM && members.get("request") != null) {
            Collection<?> pointers = body.get("fields") instanceof Map<?, ?> fields ? fields.values() : List.of("");
            new RequestTypes(members.get("request"), body.get("request")).digest(pointers.stream().map(String::valueOf).toList())
                    .ifPresent(digest -> body.putIfAbsent("types", digest));
        }
        RevisionMembers.checkExpect(body);
        return Replies.orThrow(core.send(address(operation, key).call(verb.name().toLowerCase(Locale.ROOT), body)));
    }

    private Map<String, ?> member(String name, Object value) {
        return switch (name) {
            case "request" -> core.request(value);
            case "token" -> Map.of(name, String.valueOf(value));
            case "revision" -> Map.of(name, RevisionMembers.digits(name, value));
            case "expect" -> value == null ? Map.of() : Map.of(name, RevisionMembers.digits(name, value));
            case "reason" -> Map.of(name, Text.clip((String) value, Lease.REASON_BYTES_MAX));
            case "result", "checkpoint" -> value instanceof byte[] bytes
                    ? Map.of(name, Text.base64(bytes), name + "_encoding", "base64")
                    : Collections.singletonMap(name, core.tree(value));
            default -> Collections.singletonMap(name, Encoder.result(value));
        };
    }

    /**
     * The records of this tenant and those below it. Further pages are fetched as the stream is read.
     *
     * @param query any of {@code operation}, {@code state} and {@code limit}, the size of a page
     */
    public Stream<Row> records(Map<String, String> query) {
        return rows("/v1/records", query);
    }

    Stream<Row> rows(String listing, Map<String, String> query) {
        var parameters = new HashMap<>(query);
        parameters.putIfAbsent("tenant", tenant);
        String path = parameters.entrySet().stream().map(it -> escape(it.getKey()) + "=" + escape(it.getValue()))
                .collect(Collectors.joining("&", listing + "?", ""));
        UnaryOperator<Reply> next = last -> last.text("next_page").map(it -> page(path + "&page=" + escape(it))).orElse(null);
        return Stream.iterate(page(path), Objects::nonNull, next)
                .flatMap(page -> page.list("rows").stream()).map(row -> Row.of(new Reply(Json.object(row))));
    }

    private Reply page(String path) {
        return Replies.orThrow(core.send(new Call(path, null, core.traceparent(), 0)));
    }

    private static String escape(String text) {
        return URLEncoder.encode(text, UTF_8);
    }

    /**
     * Looks up and resolves each key of the operation that has been in doubt for {@code after}, in this tenant and those below
     * it. For the keys of a filter or the gateway, return an {@link Answer}. It needs the role {@code resolver}.
     *
     * @throws HapaxException if the listing fails or the thread is interrupted; the failure of one key is logged and counted
     */
    public Reconciled reconcile(String operation, Duration after, Recovery<?> recovery) {
        var resolver = new Resolver(core, requireNonNull(recovery, "recovery"), Check.millis("after", after), null, null, null);
        var counts = new HashMap<Resolver.Verdict, Long>();
        var released = new ArrayList<Doubt>();
        records(Map.of("operation", Check.operation(operation), "state", "in_doubt")).forEach(row -> {
            if (Thread.currentThread().isInterrupted()) {
                throw Replies.interrupted(null);
            }
            // A verdict on a flow names its step.
            boolean isFlow = row.details().object("flow").flatMap(flow -> flow.text("form")).orElse("").equals("steps");
            Address address = withTenant(row.tenant()).address(operation, row.key());
            Resolver.Verdict verdict = isFlow ? Resolver.Verdict.UNKNOWN : resolver.reconcile(address, row.details());
            counts.merge(verdict, 1L, Long::sum);
            if (verdict == Resolver.Verdict.RELEASED) {
                released.add(resolver.doubtOf(address, row.details()));
            }
        });
        return new Reconciled(
                counts.getOrDefault(Resolver.Verdict.COMPLETED, 0L), counts.getOrDefault(Resolver.Verdict.RELEASED, 0L),
                counts.getOrDefault(Resolver.Verdict.UNKNOWN, 0L), counts.getOrDefault(Resolver.Verdict.NOT_DUE, 0L),
                counts.getOrDefault(Resolver.Verdict.CHANGED, 0L), counts.getOrDefault(Resolver.Verdict.FAILED, 0L),
                List.copyOf(released));
    }

    /** {@link #close(Duration)} with 30 seconds. */
    @Override
    public void close() {
        close(CLOSE_TIMEOUT);
    }

    /**
     * Refuses new work, and waits for running work and for outcomes that no node has confirmed. Those that remain are logged,
     * and are still sent while the process lives. Within that time, it waits for the time of one call to release claims that got
     * no answer.
     *
     * @return whether none remains
     */
    public boolean close(Duration timeout) {
        long timeoutMs = Check.millis("timeout", timeout);
        long began = Clock.now();
        boolean areRecorded = core.obligations().close(timeoutMs);
        core.marks().exitHook().forgetWork();
        long leftMs = timeoutMs - (Clock.now() - began);
        boolean areReleased = core.marks().unreleased().close(Math.min(leftMs, core.timeoutMs()));
        return areRecorded && areReleased;
    }

    /**
     * For the SDK's other packages only.
     *
     * @hidden
     */
    public Core core() {
        return core;
    }

    Address address(String operation, Key key) {
        return new Address(tenant, Check.operation(operation), requireNonNull(key, "key"), core.traceparent());
    }
}
