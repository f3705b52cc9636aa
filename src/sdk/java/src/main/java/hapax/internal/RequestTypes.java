package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * What the JSON of a request leaves out: the names of its classes and enums, and the own fields of a subclass of a collection.
 *
 * <p>A claim carries their digest beside the request, so that Debit(5) is not Credit(5). Records store it, so the description must
 * not change between versions. Plain data has none.
 */
public final class RequestTypes {
    /** What a node names in a mismatch of two digests. */
    static final String FIELD = "hapax:types:java";

    private static final List<String> JSON_TREES =
            List.of("com.fasterxml.jackson.databind.JsonNode", "tools.jackson.databind.JsonNode");
    private static final ClassValue<Boolean> IS_JSON_TREE = new ClassValue<>() {
        @Override
        protected Boolean computeValue(Class<?> type) {
            return JSON_TREES.stream().anyMatch(name -> Lazy.inherits(type, name));
        }
    };

    /** A fact about the value at a JSON pointer of the request. */
    private record Fact(String pointer, String text) {}

    private final List<Fact> facts = new ArrayList<>();

    /** The pointers of fields that are null. A node takes those for absent ones. */
    private final Set<String> nullFields = new HashSet<>();

    /** All other members that are null, such as those of a map. */
    private final List<Fact> meantNulls = new ArrayList<>();

    /** The fields that the objects of the application's classes have, by pointer. A variant of a type has none here. */
    private final Map<String, List<Field>> members = new HashMap<>();

    /** {@code sent} is the request as the codec has written it. */
    public RequestTypes(Object request, Object sent) {
        if (hasStandardForm(request, sent)) {
            visit(request, "");
        } else if (request != null && !Encoder.isOfPlatform(request.getClass()) && !isPlain(request)) {
            facts.add(new Fact("", request.getClass().getName())); // The application's codec decides about the parts.
        }
        if (!facts.isEmpty()) {
            findNulls(sent, "");
        }
    }

    /** The member {@code types} of a claim that compares these parts. The empty pointer is the whole request. */
    public Optional<String> digest(Collection<String> pointers) {
        Predicate<Fact> counts = fact -> pointers.stream().anyMatch(it -> isWithin(fact.pointer, it) || isWithin(it, fact.pointer));
        if (facts.stream().noneMatch(counts)) {
            return Optional.empty();
        }
        List<String> lines = Stream.concat(facts.stream(), meantNulls.stream()).filter(counts)
                .map(fact -> Json.write(List.of(fact.pointer, fact.text))).sorted().toList();
        return Optional.of("java:" + Text.sha256(String.join("\n", lines).getBytes(UTF_8)));
    }

    private void findNulls(Object json, String pointer) {
        if (json instanceof List<?> items) {
            IntStream.range(0, items.size()).forEach(i -> findNulls(items.get(i), pointer + "/" + i));
        } else if (json instanceof Map<?, ?> object) {
            object.forEach((name, value) -> {
                if (!isLeaf(value)) {
                    findNulls(value, below(pointer, name.toString()));
                }
            });
        } else if (json == null && !nullFields.contains(pointer)) {
            meantNulls.add(new Fact(pointer, "null"));
        }
    }

    /** Whether the pointer names a field that a class of the request lacks. */
    public boolean canNeverHave(String pointer) {
        return members.entrySet().stream().anyMatch(owner -> pointer.startsWith(owner.getKey() + "/")
                && owner.getValue().stream().noneMatch(field -> isWithin(pointer, below(owner.getKey(), field.getName()))));
    }

    private static boolean isWithin(String pointer, String outer) {
        return pointer.startsWith(outer) && (pointer.length() == outer.length() || pointer.charAt(outer.length()) == '/');
    }

    private static boolean hasStandardForm(Object request, Object sent) {
        try {
            return Objects.equals(Json.parse(form(request)), sent);
        } catch (IllegalArgumentException onlyTheCodecKnowsIt) {
            return false;
        }
    }

    private static String form(Object value) {
        return Json.write(Encoder.request(value, part -> isJsonTree(part) ? Json.parse(part.toString()) : part));
    }

    private static boolean isJsonTree(Object value) {
        return value != null && IS_JSON_TREE.get(value.getClass());
    }

    private static boolean isPlain(Object value) {
        return value instanceof Map || value instanceof Collection || value.getClass().isArray() || isJsonTree(value);
    }

    private void visit(Object value, String pointer) {
        if (value instanceof Enum<?> constant) {
            facts.add(new Fact(pointer, constant.getDeclaringClass().getName()));
        } else if (value instanceof Optional<?> optional) {
            visit(optional.orElse(null), pointer);
        } else if (value instanceof Map<?, ?> map) {
            visitOwnFields(map, pointer);
            map.forEach((key, item) -> {
                String member = below(pointer, key instanceof Enum<?> constant ? constant.name() : name(key));
                visit(key, member);
                visit(item, member);
            });
        } else if (value instanceof Set<?> set) { // Its order differs between processes, so an item is known by its form.
            visitOwnFields(set, pointer);
            set.forEach(item -> visit(item, below(pointer + "/$set", form(item))));
        } else if (value instanceof Collection<?> items) {
            visitOwnFields(items, pointer);
            visit(items.toArray(), pointer);
        } else if (value instanceof Object[] items) {
            IntStream.range(0, items.length).forEach(i -> visit(items[i], pointer + "/" + i));
        } else if (value != null && !isPlain(value) && !Encoder.isOfPlatform(Scalars.ofRequest(value).getClass())) {
            visitObject(value, pointer);
        }
    }

    private void visitObject(Object value, String pointer) {
        facts.add(new Fact(pointer, value.getClass().getName()));
        Shape shape = Shape.of(value.getClass());
        for (Field field : shape.ownFields) {
            Object content = Encoder.read(field, value);
            if (content == null || Optional.empty().equals(content)) {
                nullFields.add(below(pointer, field.getName()));
            }
            if (!isLeaf(content)) {
                visit(content, below(pointer, field.getName()));
            }
        }
        if (!shape.isTagged) {
            members.put(pointer, shape.ownFields);
        }
    }

    /** Only a subclass of a complete collection of the JDK has fields beside its content. Those of any other hold the content. */
    private void visitOwnFields(Object container, String pointer) {
        Class<?> type = container.getClass();
        Class<?> base = type;
        while (!Encoder.isOfPlatform(base)) {
            base = base.getSuperclass();
        }
        if (base == type || base == Object.class || Modifier.isAbstract(base.getModifiers()) || type.isAnonymousClass()) {
            return;
        }

        facts.add(new Fact(pointer, type.getName()));
        for (Field field : Shape.of(type).ownFields) {
            boolean isNoData = field.isSynthetic() || Modifier.isTransient(field.getModifiers());
            Object value = isNoData ? null : Encoder.read(field, container);
            if (value != null) {
                facts.add(new Fact(below(pointer, "$" + field.getName()), form(value)));
            }
        }
    }

    /** Whether there is nothing to say about it, so that it needs no pointer. */
    private static boolean isLeaf(Object value) {
        return value instanceof String || value instanceof Boolean || value instanceof Integer || value instanceof Long;
    }

    private static String name(Object key) {
        return String.valueOf(Encoder.request(key, UnaryOperator.identity()));
    }

    private static String below(String pointer, String name) {
        return pointer + "/" + name.replace("~", "~0").replace("/", "~1");
    }
}
