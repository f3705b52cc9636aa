package hapax;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.internal.Check;
import hapax.internal.Core;
import hapax.internal.Decoder;
import hapax.internal.Json;
import hapax.internal.RequestTypes;
import java.lang.reflect.Type;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/** The stored form of a flow's argument, which all SDKs share: {@code {"values": {name: json}, "caller": text}}. */
final class Arguments<A> {
    private static final int BYTES_MAX = 128 << 10;

    /** Stores an id in place of the argument. */
    record Less<A, I>(Class<I> type, Function<? super A, ? extends I> store, Step.Work<I, ? extends A, ?> load) {
        @SuppressWarnings("unchecked") // It was read as the type of I.
        A restore(Object id) throws Exception {
            return load.call((I) id);
        }
    }

    private final Core core;
    private final Less<A, ?> less;
    private final Type storedType;

    /** The name of the one parameter; null if the components of a record are the parameters. */
    private final String parameter;

    /** {@code parameter} and {@code less} may be null. */
    Arguments(Core core, Type type, String parameter, Less<A, ?> less) {
        this.core = core;
        this.less = less;
        this.parameter = parameter == null && !Decoder.erase(type).isRecord() ? "value" : parameter;
        storedType = less == null ? type : less.type;
        core.codec().check(storedType);
    }

    /** What defines the request by default: the parameters by their names. */
    Object request(A argument) {
        return parameter == null ? argument : Collections.singletonMap(parameter, argument);
    }

    /** Throws {@link IllegalArgumentException} unless a worker would get the same request back. {@code caller} may be null. */
    Map<String, Object> store(A argument, String caller) {
        Object value = less == null ? argument : less.store.apply(argument);
        var stored = new HashMap<String, Object>();
        try {
            Object tree = core.tree(value, storedType);
            Check.that(name() != null || tree instanceof Map, "its JSON is no object, so it needs the option parameter");
            Check.that(identity(read(tree)).equals(identity(value)), "it would come back as another value");
            stored.put("values", name() == null ? tree : Collections.singletonMap(name(), tree));
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException("the argument cannot be stored for a worker, so set resume: " + e.getMessage(), e);
        }

        if (caller != null) {
            stored.put("caller", caller);
        }
        Check.that(Json.write(stored).getBytes(UTF_8).length <= BYTES_MAX,
                "the argument has over " + (BYTES_MAX >> 10) + " KiB: set resume, which stores less");
        return stored;
    }

    /** Throws if the values do not fit the flow any more. */
    @SuppressWarnings("unchecked") // It was read as the type of A.
    A restore(Reply stored) throws Exception {
        Map<String, Object> values = stored.object("values").orElseThrow().members();
        Check.that(name() == null || values.keySet().equals(Set.of(name())), "the flow has other parameters now");
        Object value = read(name() == null ? values : values.get(name()));
        return less == null ? (A) value : less.restore(value);
    }

    private String name() {
        return less == null ? parameter : "resume";
    }

    private Object read(Object tree) {
        return new Stored(Json.write(tree).getBytes(UTF_8), true, core.codec()).decode(storedType);
    }

    /** All that a node compares of a request. */
    private List<Object> identity(Object value) {
        Object request = requireNonNullElse(value, Optional.empty());
        Map<String, Object> form = core.request(request);
        return List.of(form, new RequestTypes(request, form.get("request")).digest(List.of("")));
    }
}
