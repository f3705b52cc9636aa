package hapax.internal;

import java.lang.reflect.Array;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Rebuilds the results of {@link Encoder}. A tree that does not fit its type is an exception. */
public final class Decoder {
    private static final Set<Class<?>> OTHERS = Set.of(Object.class, Void.class, Boolean.class, byte[].class);
    private static final Set<Class<?>> CONTAINERS = Set.of(Optional.class, List.class, Collection.class, Set.class);
    private static final Map<Class<?>, Class<?>> BOXES = Map.of(boolean.class, Boolean.class, byte.class, Byte.class,
            char.class, Character.class, short.class, Short.class, int.class, Integer.class, long.class, Long.class,
            float.class, Float.class, double.class, Double.class, void.class, Void.class);
    private static final int TYPES_MAX = 1000;

    private Decoder() {}

    /** The class of the type's values. */
    public static Class<?> erase(Type type) {
        if (type instanceof ParameterizedType generic) {
            return erase(generic.getRawType());
        } else if (type instanceof Class<?> plain) {
            return plain.isPrimitive() ? BOXES.get(plain) : plain;
        }
        throw new IllegalArgumentException(type + " is not a concrete type");
    }

    /** Whether a result of this type has a part that is declared as Object, and so comes back as maps, lists and scalars. */
    public static boolean hasUntypedPart(Type type) {
        return hasUntypedPart(type, new HashSet<>());
    }

    private static boolean hasUntypedPart(Type type, Set<Type> seen) {
        if (!(type instanceof Class || type instanceof ParameterizedType) || !seen.add(type) || seen.size() > TYPES_MAX) {
            return false;
        }
        Class<?> raw = erase(type);
        if (CONTAINERS.contains(raw) || raw == Map.class) {
            return hasUntypedPart(Types.argument(type, raw == Map.class ? 1 : 0), seen);
        } else if (raw.isRecord()) {
            return Stream.of(raw.getRecordComponents())
                    .anyMatch(it -> hasUntypedPart(Types.within(type, it.getGenericType()), seen));
        }
        return raw.isArray() ? hasUntypedPart(raw.getComponentType(), seen) : raw == Object.class;
    }

    static void check(Type type, Set<Type> seen) {
        Class<?> raw = erase(type);
        if (!seen.add(type) || Scalars.includes(raw) || OTHERS.contains(raw)) {
            return;
        }
        if (CONTAINERS.contains(raw)) {
            check(Types.argument(type, 0), seen);
        } else if (raw == Map.class) {
            Class<?> key = erase(Types.argument(type, 0));
            Check.that(key == Object.class || Scalars.includes(key), "the keys of " + type + " have no text form");
            check(Types.argument(type, 1), seen);
        } else if (raw.isArray()) {
            check(raw.getComponentType(), seen);
        } else if (Types.isSealed(raw)) {
            List<Type> variants = Types.variants(type);
            Check.that(variants.stream().map(Decoder::erase).filter(Class::isRecord).map(Class::getSimpleName).distinct().count()
                    == variants.size(), "the standard codec can rebuild " + raw.getName() + " only from distinct records");
            variants.forEach(variant -> check(variant, seen));
        } else {
            Check.that(seen.size() < TYPES_MAX, raw.getName() + " is nested without end");
            Check.that(raw.isRecord(), "the standard codec cannot rebuild " + raw.getName()
                    + ": use a record, or JacksonCodec (Jackson 2) or Jackson3Codec");
            for (RecordComponent component : raw.getRecordComponents()) {
                check(Types.within(type, component.getGenericType()), seen);
            }
        }
    }

    static Object value(Object tree, Type type) {
        Class<?> raw = erase(type);
        if (raw == Optional.class) {
            return Optional.ofNullable(value(tree, Types.argument(type, 0)));
        } else if (tree == null || raw == Void.class) {
            return null;
        } else if (Scalars.TEXTS.containsKey(raw)) {
            return Scalars.TEXTS.get(raw).apply((String) tree);
        } else if (Scalars.NUMBERS.containsKey(raw)) { // Also from a string, which is how Python stores a decimal.
            return Scalars.NUMBERS.get(raw).apply(
                    tree instanceof Long whole ? BigDecimal.valueOf(whole) : new BigDecimal(tree.toString()));
        } else if (raw.isEnum()) {
            return Stream.of(raw.getEnumConstants()).filter(it -> ((Enum<?>) it).name().equals(tree)).findAny().orElseThrow();
        } else if (raw == byte[].class) {
            return Base64.getDecoder().decode((String) tree);
        } else if (raw.isArray()) {
            return array((List<?>) tree, raw.getComponentType());
        } else if (CONTAINERS.contains(raw)) {
            Collection<Object> items = raw == Set.class ? new LinkedHashSet<>() : new ArrayList<>();
            ((List<?>) tree).forEach(item -> items.add(value(item, Types.argument(type, 0))));
            return items;
        } else if (raw == Map.class) {
            var map = new LinkedHashMap<Object, Object>();
            Json.object(tree).forEach((name, item) ->
                    map.put(value(name, Types.argument(type, 0)), value(item, Types.argument(type, 1))));
            return map;
        } else if (Types.isSealed(raw)) {
            return value(tree, variant(Json.object(tree), type));
        }
        return raw.isRecord() ? construct(Json.object(tree), type) : raw.cast(tree);
    }

    private static Object array(List<?> items, Class<?> component) {
        Object array = Array.newInstance(component, items.size());
        for (int i = 0; i < items.size(); i++) {
            Array.set(array, i, value(items.get(i), component));
        }
        return array;
    }

    /** The record that the members name. Without a name, it is the only one that has these components. */
    private static Type variant(Map<String, Object> members, Type sealed) {
        List<Type> matching = Types.variants(sealed).stream().filter(it -> members.containsKey(Types.TAG)
                ? erase(it).getSimpleName().equals(members.get(Types.TAG)) : names(erase(it)).equals(members.keySet())).toList();
        Check.that(matching.size() == 1, "it is not one of the records of " + erase(sealed).getName());
        return matching.get(0);
    }

    private static Set<String> names(Class<?> type) {
        return Shape.of(type).components.keySet();
    }

    private static Object construct(Map<String, Object> members, Type declared) {
        Class<?> type = erase(declared);
        Set<String> names = names(type);
        if (!members.keySet().containsAll(names)) {
            Check.that(members.keySet().stream().allMatch(name -> names.contains(name) || name.equals(Types.TAG)),
                    "a component of " + type.getName() + " was renamed");
        }

        Collection<RecordComponent> components = Shape.of(type).components.values();
        for (RecordComponent component : components) {
            Check.that(!component.getType().isPrimitive() || members.get(component.getName()) != null,
                    () -> "the stored result lacks " + component.getName() + " of " + type.getName() + ": make it nullable");
        }

        Object[] arguments = components.stream()
                .map(it -> value(members.get(it.getName()), Types.within(declared, it.getGenericType()))).toArray();
        try {
            return Shape.of(type).canonicalConstructor().newInstance(arguments);
        } catch (ReflectiveOperationException e) {
            throw new IllegalArgumentException("cannot construct " + type.getName(), e);
        }
    }
}
