package hapax.servlet;

import hapax.internal.Check;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/** A path with variables, such as {@code /charges/{id}} or {@code /files/{*rest}}. */
final class PathPattern {
    private static final Pattern SYNTAX = Pattern.compile("(?=/)(/([^/{}*]+|\\{\\w+}))*(/|/\\{\\*\\w+})?");

    private final String text;
    private final List<String> exact;
    private final List<String> lenient;

    PathPattern(String text) {
        Check.that(SYNTAX.matcher(text).matches(), text + " is not a path such as /charges/{id} or /files/{*rest}");
        this.text = text;
        exact = split(text);
        lenient = withoutEmpty(exact);
    }

    static List<String> split(String path) {
        return List.of(path.split("/", -1));
    }

    boolean has(String variable) {
        return exact.contains("{" + variable + "}") || exact.contains("{*" + variable + "}");
    }

    /** Whether this matches every path that the other does. */
    boolean covers(PathPattern other) {
        boolean isOpen = exact.get(exact.size() - 1).startsWith("{*");
        String sample = other.text.replaceAll("\\{\\*\\w+}", "");
        return (isOpen || sample.equals(other.text)) && matchesExactly(split(sample));
    }

    boolean matchesExactly(List<String> path) {
        return match(exact, path, Comparator.naturalOrder()).isPresent();
    }

    /** The variables, if the path matches but for letter case and extra slashes. */
    Optional<Map<String, String>> matchLeniently(List<String> path) {
        return match(lenient, withoutEmpty(path), String.CASE_INSENSITIVE_ORDER);
    }

    private static Optional<Map<String, String>> match(List<String> pattern, List<String> path, Comparator<String> spelling) {
        var variables = new HashMap<String, String>();
        for (int i = 0; i < pattern.size(); i++) {
            String part = pattern.get(i);
            if (part.startsWith("{*")) {
                variables.put(part.substring(2, part.length() - 1), String.join("/", path.subList(i, path.size())));
                return Optional.of(variables);
            } else if (i == path.size()
                    || (part.startsWith("{") ? path.get(i).isEmpty() : spelling.compare(part, path.get(i)) != 0)) {
                return Optional.empty();
            } else if (part.startsWith("{")) {
                variables.put(part.substring(1, part.length() - 1), path.get(i));
            }
        }
        return pattern.size() == path.size() ? Optional.of(variables) : Optional.empty();
    }

    private static List<String> withoutEmpty(List<String> segments) {
        return segments.stream().filter(segment -> !segment.isEmpty()).toList();
    }

    @Override
    public String toString() {
        return text;
    }
}
