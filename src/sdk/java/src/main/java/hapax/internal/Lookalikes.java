package hapax.internal;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Logs the types whose different values can have one form in a request. The form stays, since stored fingerprints have it. */
final class Lookalikes {
    private static final Map<String, String> CLASS_BY_TAG = new ConcurrentHashMap<>();

    private Lookalikes() {}

    /** A collection or a map counts by its content alone. */
    static void checkContainer(Class<?> type) {
        Class<?> base = type;
        boolean hasFields = false;
        for (; !Encoder.isOfPlatform(base); base = base.getSuperclass()) {
            hasFields |= Stream.of(base.getDeclaredFields()).anyMatch(it -> !Modifier.isStatic(it.getModifiers()));
        }
        boolean holdsContent = base != Object.class && !Modifier.isAbstract(base.getModifiers());
        if (hasFields && holdsContent && !type.isAnonymousClass()) {
            warn(type, "its own fields are not compared", "make the collection a field of a record");
        }
    }

    /** A field that can hold several types tells them apart only if their form names them. */
    static void checkField(Field field, Object value) {
        boolean isOpen = field.getGenericType() == Object.class || field.getType().isInterface();
        boolean isNameless = value instanceof Enum || (value instanceof Record && !Encoder.isTagged(value.getClass()));
        if (isOpen && isNameless) {
            warn(value.getClass(), "the field " + field.getName() + " does not compare its type", "add a field that names it");
        }
    }

    static void checkTag(Class<?> type) {
        String tag = type.getSimpleName() + type.getSuperclass() + Arrays.toString(type.getInterfaces());
        String other = CLASS_BY_TAG.putIfAbsent(tag, type.getName());
        if (other != null && !other.equals(type.getName())) {
            warn(type, "it has the simple name of " + other, "rename one");
        }
    }

    private static void warn(Class<?> type, String why, String remedy) {
        Log.warningOnce("different requests with a " + type.getName() + " can count as the same, since " + why + ": " + remedy);
    }
}
