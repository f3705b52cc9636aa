package hapax.jackson;

import hapax.internal.Json;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Finds a property that was renamed after a result was stored. A lenient mapper would give it null or 0. */
final class Renames {
    private Renames() {}

    /** Whether what was read has lost a stored member, and has only a default in a property that was not stored. */
    static boolean areBetween(String stored, String read) {
        return !stored.equals(read) && isRenamed(Json.parse(stored), Json.parse(read));
    }

    private static boolean isRenamed(Object stored, Object read) {
        if (stored instanceof List<?> before && read instanceof List<?> after) {
            return IntStream.range(0, Math.min(before.size(), after.size())).anyMatch(i -> isRenamed(before.get(i), after.get(i)));
        }
        if (!(stored instanceof Map<?, ?> before && read instanceof Map<?, ?> after)) {
            return false;
        }

        List<Object> lost = valuesOnlyIn(before, after);
        boolean hasDefault = false;
        for (Object added : valuesOnlyIn(after, before)) {
            boolean isAlias = lost.remove(added);
            hasDefault |= !isAlias && isDefault(added);
        }
        return (hasDefault && !lost.isEmpty()) || before.keySet().stream().anyMatch(it -> isRenamed(before.get(it), after.get(it)));
    }

    private static List<Object> valuesOnlyIn(Map<?, ?> object, Map<?, ?> other) {
        return new ArrayList<>(object.keySet().stream().filter(name -> !other.containsKey(name)).map(object::get).toList());
    }

    private static boolean isDefault(Object value) {
        if (value instanceof Map<?, ?> object) {
            return object.values().stream().allMatch(Renames::isDefault);
        } else if (value instanceof List<?> items) {
            return items.stream().allMatch(Renames::isDefault);
        }
        return value == null || value.equals("") || value.equals(false) || (value instanceof Number it && it.doubleValue() == 0);
    }
}
