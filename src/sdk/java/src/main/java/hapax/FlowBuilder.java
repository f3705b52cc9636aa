package hapax;

import static java.util.Objects.requireNonNull;

import hapax.internal.Check;
import java.lang.reflect.Type;
import java.time.Duration;
import java.util.function.BiConsumer;
import java.util.function.Function;

/** The options of a flow. Its functions of the argument must have no effect. */
public final class FlowBuilder<A, T> {
    private final HapaxClient client;
    private final String operation;
    private final Type argument;
    private final Type result;
    private Function<? super A, String> key;
    private Function<? super A, String> tenant;
    private Function<? super A, ?> request;
    private BiConsumer<? super A, Once<T>> options = (_, _) -> {};
    private Duration lease;
    private String parameter;
    private Arguments.Less<A, ?> less;

    FlowBuilder(HapaxClient client, String operation, Type argument, Type result) {
        this.client = client;
        this.operation = operation;
        this.argument = requireNonNull(argument, "argument");
        this.result = requireNonNull(result, "result");
    }

    /**
     * Finds the key in the argument. Without it, the flow takes the caller, the key and the fingerprint of the request in whose
     * handler it is called; that route needs {@code onlyFlows}.
     */
    public FlowBuilder<A, T> key(Function<? super A, String> find) {
        key = requireNonNull(find, "key");
        return this;
    }

    /** Default: the client's. A worker serves its client's tenant and those below it. */
    public FlowBuilder<A, T> tenant(Function<? super A, String> find) {
        tenant = requireNonNull(find, "tenant");
        return this;
    }

    /** What a retry must repeat. Default: the whole argument. */
    public FlowBuilder<A, T> request(Function<? super A, ?> choose) {
        request = requireNonNull(choose, "request");
        return this;
    }

    /** How long a dead process holds the flow, be it a caller or a worker. Default: the policy's. */
    public FlowBuilder<A, T> lease(Duration time) {
        Check.millis("lease", time);
        lease = time;
        return this;
    }

    /**
     * Sets further options of each call: any but {@code mark}, {@code recover}, {@code repeatWithin} and {@code transaction}.
     * A worker calls it with the stored argument, and takes {@code rejected}, {@code retention} and {@code fields} from it.
     */
    public FlowBuilder<A, T> options(BiConsumer<? super A, Once<T>> set) {
        options = requireNonNull(set, "options");
        return this;
    }

    /**
     * Stores the argument as the one parameter of this name, as a flow of another language has it. Without this, the components of
     * a record are the parameters, and any other argument is named {@code value}.
     */
    public FlowBuilder<A, T> parameter(String name) {
        parameter = requireNonNull(name, "parameter");
        return this;
    }

    /** Stores less than the argument, such as an id. If {@code load} gives another request, the flow is blocked. */
    public <I> FlowBuilder<A, T> resume(Class<I> type, Function<? super A, ? extends I> store, Step.Work<I, ? extends A, ?> load) {
        less = new Arguments.Less<>(requireNonNull(type, "type"), requireNonNull(store, "store"), requireNonNull(load, "load"));
        return this;
    }

    /** Each attempt runs the body from its top. So each effect must be in a step. */
    public Flow<A, T> define(Flow.Body<A, ? extends T> body) {
        Check.that(key != null || (tenant == null && request == null), "tenant and request need key: the request gives all three");
        Once.checkResult(client.core(), result);
        var arguments = new Arguments<>(client.core(), argument, parameter, less);
        var settings = new Flow.Settings<A, T>(result, key, tenant, request, options, lease);
        return new Flow<>(client, operation, settings, arguments, requireNonNull(body, "body"));
    }
}
