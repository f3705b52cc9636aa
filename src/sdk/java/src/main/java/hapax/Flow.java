package hapax;

import static java.util.Objects.requireNonNull;

import hapax.internal.Address;
import hapax.internal.Lease;
import hapax.internal.Probe;
import hapax.internal.Progress;
import hapax.internal.Replies;
import hapax.internal.RequestFlows;
import hapax.internal.Transactions;
import java.lang.reflect.Type;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Work with several effects. Each is a recorded step, so a retry or a {@link Worker} goes on where a crash has stopped it.
 * Define it once, and share it between threads.
 *
 * <pre>{@code
 * Flow<Order, Receipt> charge = client.flow("payments.charge", Order.class, Receipt.class).key(Order::id).define((order, run) -> {
 *     Receipt paid = run.step("psp", Receipt.class).repeatWithin(Duration.ofHours(23)).call(key -> psp.charge(order, key));
 *     run.transaction("book", dataSource).perform(connection -> book(connection, paid));
 *     return paid;
 * });
 * }</pre>
 */
public final class Flow<A, T> {
    /** Each attempt runs it from its top. So code between steps runs again, and must have no effect. */
    @FunctionalInterface
    public interface Body<A, T> {
        T run(A argument, Run run) throws Exception;
    }

    /** All but {@code result} and {@code options} may be null. */
    record Settings<A, T>(Type result, Function<? super A, String> key, Function<? super A, String> tenant,
            Function<? super A, ?> request, BiConsumer<? super A, Once<T>> options, Duration lease) {}

    /** For a claim whose request the node knows already, or gets as a fingerprint. */
    private static final byte[] NO_REQUEST = {};

    private final HapaxClient client;
    private final String operation;
    private final Settings<A, T> settings;
    private final Arguments<A> arguments;
    private final Body<A, ? extends T> body;
    private volatile Probe probe = Probe.NONE;

    Flow(HapaxClient client, String operation, Settings<A, T> settings, Arguments<A> arguments, Body<A, ? extends T> body) {
        this.client = client;
        this.operation = operation;
        this.settings = settings;
        this.arguments = arguments;
        this.body = body;
    }

    public String operation() {
        return operation;
    }

    public HapaxClient client() {
        return client;
    }

    /**
     * Runs the flow in this thread, goes on with an unfinished one, or returns what it returned before. A failure before the first
     * effect frees the key, and reaches the caller unchanged; a checked one as the cause of a {@link TryAgainException}.
     *
     * @throws InFlightException if it is unfinished, with the failure as its cause
     * @throws InDoubtException if a step needs a verdict
     * @throws RejectedException if the body has refused, or has not caught the refusal of a step
     */
    public Executed<T> execute(A argument) {
        requireNonNull(argument, "argument");
        Transactions.refuseOpen();
        Optional<RequestFlows> request = Progress.currentFlows();
        Supplier<Executed<T>> call = () -> settings.key == null ? executeFor(identity(request), argument) : executeByKey(argument);
        return request.isPresent() ? request.get().watch(call) : call.get();
    }

    private RequestFlows.Identity identity(Optional<RequestFlows> request) {
        return request.orElseThrow(() -> new IllegalStateException("the flow " + operation
                + " has no key, so it needs the thread of a request with one, on a route with onlyFlows")).take(operation);
    }

    private Executed<T> executeByKey(A argument) {
        HapaxClient owner = settings.tenant == null ? client : client.withTenant(settings.tenant.apply(argument));
        Once<T> once = once(owner.address(operation, Key.of(settings.key.apply(argument))), argument).asFlow(null);
        return start(once, argument, null);
    }

    private Executed<T> executeFor(RequestFlows.Identity request, A argument) {
        Address address = client.withTenant(request.address().tenant()).address(operation, request.address().key());
        Once<T> once = once(address, argument).asFlow(request.fingerprint());
        if (request.firstSent() != null && !once.members().containsKey("first_sent")) {
            once.with("first_sent", request.firstSent());
        }
        return start(once, argument, request.caller());
    }

    private Once<T> once(Address address, A argument) {
        Object request = settings.key == null ? NO_REQUEST
                : settings.request == null ? arguments.request(argument) : settings.request.apply(argument);
        Once<T> once = leased(new Once<>(client.core(), address, request, settings.result));
        settings.options.accept(argument, once);
        return once;
    }

    private Once<T> leased(Once<T> once) {
        return settings.lease == null ? once : once.lease(settings.lease);
    }

    private Executed<T> start(Once<T> once, A argument, String caller) {
        Map<String, Object> stored = arguments.store(argument, caller);
        Attempt<T> attempt = once.attempt();
        Progress.currentFlows().ifPresent(request -> request.name(attempt.address()));
        return attempt.hold(lease -> {
            // A flow keeps its first argument: the request may stand for less than all of it.
            boolean isStored = lease.grant().object("flow").orElseThrow().flag("has_arguments");
            var flow = new FlowAttempt<>(client.core(), attempt, lease, isStored ? null : stored, probe, () -> false);
            return flow.run(() -> {
                if (!isStored) {
                    return body.run(argument, flow.steps(caller));
                }
                Reply first = storedArguments(lease);
                A restored = flow.restore(() -> arguments.restore(first));
                if (settings.key != null) {
                    flow.restore(() -> compare(attempt, once(attempt.address(), restored).members()));
                }
                return body.run(restored, flow.steps(first.text("caller").orElse(null)));
            });
        });
    }

    /**
     * For {@link Worker} and the test fixtures only: one attempt at the unfinished flow whose last token this row has.
     *
     * @hidden
     */
    public Executed<T> resume(Row row, BooleanSupplier isStopping) {
        Address address = client.withTenant(row.tenant()).address(operation, row.key());
        Once<T> claim = leased(new Once<>(client.core(), address, NO_REQUEST, settings.result)).resuming(row.token());
        row.revisions().ifPresent(revisions -> claim.revision(revisions.last()));

        Attempt<T> attempt = claim.attempt();
        return attempt.hold(lease -> {
            var flow = new FlowAttempt<>(client.core(), attempt, lease, null, probe, isStopping);
            return flow.run(() -> {
                Reply stored = storedArguments(lease);
                A argument = flow.restore(() -> arguments.restore(stored));
                Once<T> once = flow.restore(() -> once(address, argument));
                flow.use(once.options());
                if (settings.key != null) {
                    flow.restore(() -> compare(attempt, once.members()));
                }
                return body.run(argument, flow.steps(stored.text("caller").orElse(null)));
            });
        });
    }

    private static Reply storedArguments(Lease lease) {
        Reply reply = lease.step(Map.of("position", 0));
        if (!reply.is("step")) {
            throw Replies.exception(reply);
        }
        return reply.object("arguments").orElse(new Reply(Map.of()));
    }

    /** Repeats the attempt's claim with the restored request. Throws {@link MismatchException} if that is another one. */
    private Reply compare(Attempt<T> attempt, Map<String, Object> restored) {
        var members = new HashMap<>(attempt.claim());
        Stream.of("request", "fingerprint", "types", "fields").filter(restored::containsKey)
                .forEach(name -> members.put(name, restored.get(name)));
        members.putAll(Map.of("nonce", attempt.nonce(), "mark", false));
        return Replies.orThrow(client.core().send(attempt.address().call("claim", members)));
    }

    /**
     * For the test fixtures only.
     *
     * @hidden
     */
    public void probe(Probe other) {
        probe = other;
    }

    boolean isProbed() {
        return probe != Probe.NONE;
    }
}
