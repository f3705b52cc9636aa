package hapax.internal;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.RecordComponent;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** What reflection says of a class. It is asked once, since that costs far more than writing a value. */
final class Shape {
    private static final ClassValue<Shape> ALL = new ClassValue<>() {
        @Override
        protected Shape computeValue(Class<?> type) {
            return new Shape(type);
        }
    };

    /** The fields of an instance, its own class's first. */
    final List<Field> fields;
    /** Those that come before the first class of the JDK. */
    final List<Field> ownFields;
    /** The first that is transient, or has the name of an earlier one; or null. */
    final Field unwritable;
    /** Credit(10) and Debit(10) of one interface are different requests. */
    final boolean isTagged;
    /** Those of a record, in order. */
    final Map<String, RecordComponent> components = new LinkedHashMap<>();

    private final Class<?> type;
    private volatile Constructor<?> canonical;

    private Shape(Class<?> type) {
        this.type = type;
        fields = Stream.<Class<?>>iterate(type, it -> it != null, Class::getSuperclass)
                .flatMap(it -> Stream.of(it.getDeclaredFields())).filter(it -> !Modifier.isStatic(it.getModifiers())).toList();
        ownFields = fields.stream().takeWhile(it -> !Encoder.isOfPlatform(it.getDeclaringClass())).toList();
        var names = new HashSet<String>();
        unwritable = fields.stream().filter(it -> Modifier.isTransient(it.getModifiers()) || !names.add(it.getName()))
                .findFirst().orElse(null);
        isTagged = Stream.concat(Stream.ofNullable(type.getSuperclass()), Stream.of(type.getInterfaces()))
                .anyMatch(it -> !Encoder.isOfPlatform(it));
        if (type.isRecord()) {
            Stream.of(type.getRecordComponents()).forEach(it -> components.put(it.getName(), it));
        }
    }

    static Shape of(Class<?> type) {
        return ALL.get(type);
    }

    Constructor<?> canonicalConstructor() throws NoSuchMethodException {
        if (canonical == null) {
            var found = type.getDeclaredConstructor(
                    components.values().stream().map(RecordComponent::getType).toArray(Class<?>[]::new));
            found.trySetAccessible();
            canonical = found;
        }
        return canonical;
    }
}
