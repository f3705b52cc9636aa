package hapax.jackson;

import hapax.internal.Json;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Finds a number or a boolean that a stored result lacks. A mapper would give it 0 or false, which nobody has computed. */
final class Zeros {
    private Zeros() {}

    /** {@code read} is the rebuilt result, as the application's mapper writes it. So a type that omits its zeros has none. */
    static boolean areInvented(String stored, String read) {
        return !stored.equals(read) && isInvented(Json.parse(stored), Json.parse(read));
    }

    private static boolean isInvented(Object stored, Object read) {
        if (stored instanceof List<?> before && read instanceof List<?> after) {
            var unchanged = new HashSet<Object>(before); // A set may come back in another order.
            return IntStream.range(0, Math.min(before.size(), after.size()))
                    .anyMatch(i -> !unchanged.contains(after.get(i)) && isInvented(before.get(i), after.get(i)));
        } else if (stored instanceof Map<?, ?> before && read instanceof Map<?, ?> after) {
            var aliased = new ArrayList<Object>();
            before.keySet().stream().filter(name -> !after.containsKey(name)).forEach(name -> aliased.add(before.get(name)));
            return after.keySet().stream().anyMatch(name -> isInvented(before.get(name), after.get(name))
                    && (before.containsKey(name) || !aliased.remove(after.get(name))));
        }
        return stored == null && (Boolean.FALSE.equals(read) || (read instanceof Number number && number.doubleValue() == 0));
    }
}
