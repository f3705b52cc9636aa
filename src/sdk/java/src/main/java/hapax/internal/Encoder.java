package hapax.internal;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * Turns values into JSON trees without losing anything. A value without such a form is an IllegalArgumentException.
 *
 * <p>The form of a request decides its fingerprint, so it must not change between versions.
 */
public final class Encoder {
    private final boolean isRequest;
    private final UnaryOperator<Object> substitute;

    private Encoder(boolean isRequest, UnaryOperator<Object> substitute) {
        this.isRequest = isRequest;
        this.substitute = substitute;
    }

    public static Object result(Object value) {
        return result(value, Object.class);
    }

    static Object result(Object value, Type declared) {
        return new Encoder(false, UnaryOperator.identity()).tree(value, declared, 0);
    }

    /** {@code substitute} sees each part first, and may replace it. */
    public static Object request(Object value, UnaryOperator<Object> substitute) {
        return new Encoder(true, part -> Scalars.ofRequest(substitute.apply(part))).tree(value, Object.class, 0);
    }

    private Object tree(Object given, Type declared, int depth) {
        Check.that(depth <= Json.DEPTH_MAX, "the value contains itself, or is nested too deeply");
        Object value = substitute.apply(given);
        if (value == null || value instanceof Boolean) {
            return value;
        } else if (Scalars.includes(value.getClass())) {
            return scalar(value);
        } else if (value instanceof byte[] bytes) {
            return isRequest ? Map.of("$bytes", Text.base64(bytes)) : Text.base64(bytes);
        } else if (value instanceof Optional<?> optional) {
            return tree(optional.orElse(null), Types.argument(declared, 0), depth + 1);
        } else if (value instanceof Map<?, ?> map) {
            return members(map, name -> Types.argument(declared, 1), depth);
        } else if (value instanceof Collection<?> collection) {
            List<Object> items = items(collection.toArray(), Types.argument(declared, 0), depth);
            if (isRequest && value instanceof Set) { // Its order differs between processes.
                items.sort(Comparator.comparing(Json::write));
                return Map.of("$set", items);
            }
            return items;
        } else if (value.getClass().isArray()) {
            return items(value, declared instanceof Class<?> it && it.isArray() ? it.componentType() : Object.class, depth);
        }
        return declared == Object.class ? members(fields(value), name -> Object.class, depth) : typed(value, declared, depth);
    }

    /** A record of a result, with its name if a reader needs that. */
    private Object typed(Object value, Type declared, int depth) {
        Map<String, Object> fields = fields(value);
        Type own = declared == value.getClass() ? declared : Types.variants(declared).stream()
                .filter(it -> Decoder.erase(it) == value.getClass()).findAny().orElse(value.getClass());
        var components = Shape.of(value.getClass()).components;

        Map<String, Object> members = members(fields, name -> Types.within(own, components.get(name).getGenericType()), depth);
        if (Types.isSealed(Decoder.erase(declared))) {
            members.put(Types.TAG, value.getClass().getSimpleName());
        }
        return members;
    }

    private Object scalar(Object value) {
        if ((value instanceof Double || value instanceof Float) && !Double.isFinite(((Number) value).doubleValue())) {
            throw new IllegalArgumentException(value + " has no JSON form");
        }
        if (value instanceof Number) {
            return isRequest && value instanceof BigDecimal decimal ? decimal.stripTrailingZeros() : value;
        }
        String text = value instanceof Enum<?> constant ? constant.name() : value.toString();
        return isRequest ? Check.wellFormed("a string", text) : text;
    }

    private List<Object> items(Object array, Type declared, int depth) {
        var items = new ArrayList<Object>();
        for (int i = 0; i < Array.getLength(array); i++) {
            items.add(tree(Array.get(array, i), declared, depth + 1));
        }
        return items;
    }

    private Map<String, Object> members(Map<?, ?> map, Function<Object, Type> declared, int depth) {
        Map<String, Object> members = isRequest ? new TreeMap<>() : new LinkedHashMap<>();
        for (var entry : map.entrySet()) {
            Object key = isRequest ? Scalars.ofRequest(entry.getKey()) : entry.getKey();
            Check.that(key != null && Scalars.includes(key.getClass()), "a key of a map has no text form");
            members.put(scalar(key).toString(), tree(entry.getValue(), declared.apply(key), depth + 1));
        }
        Check.that(members.size() == map.size(), "two keys of a map have the same text");
        return members;
    }

    private Map<String, Object> fields(Object value) {
        Class<?> type = value.getClass();
        if (!(value instanceof Record)) {
            boolean isData = !isOfPlatform(type) && !type.isSynthetic() && !type.isAnonymousClass() && !Lazy.includes(type);
            Check.that(isRequest && isData, () -> type.getName() + " has no JSON form");
        }
        Shape shape = Shape.of(type);
        var fields = new LinkedHashMap<String, Object>();
        for (Field field : shape.fields) {
            Check.that(field != shape.unwritable,
                    () -> type.getName() + " has no JSON form: its field " + field.getName() + " is transient or hidden");
            fields.put(field.getName(), read(field, value));
        }
        if (isRequest && shape.isTagged) {
            fields.put(Types.TAG, type.getSimpleName());
        }
        return fields;
    }

    static Object read(Field field, Object owner) {
        try {
            field.trySetAccessible();
            return field.get(owner);
        } catch (IllegalAccessException e) {
            throw new IllegalArgumentException(field + " cannot be read: its module does not open the package", e);
        }
    }

    static boolean isOfPlatform(Class<?> type) {
        return type.getName().startsWith("java.");
    }
}
