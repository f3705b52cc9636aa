package hapax.internal;

import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/** JSON as a tree of maps, lists, strings, booleans, exact numbers and null. Bad input is an IllegalArgumentException. */
public final class Json {
    static final int DEPTH_MAX = 600;

    private Json() {}

    /** Whole numbers become Long or BigInteger, and others BigDecimal. */
    public static Object parse(String text) {
        return new JsonParser(text).document();
    }

    /** Lone surrogates are escaped, so the text survives UTF-8. */
    public static String write(Object tree) {
        var out = new StringBuilder(256);
        write(tree, out);
        return out.toString();
    }

    @SuppressWarnings("unchecked") // The names in a tree are strings.
    public static Map<String, Object> object(Object tree) {
        Check.that(tree instanceof Map, "expected a JSON object");
        return (Map<String, Object>) tree;
    }

    /** Whether the tree has a value at this JSON pointer. */
    public static boolean has(Object tree, String pointer) {
        Object at = tree;
        String[] steps = pointer.split("/", -1);
        for (int i = 1; i < steps.length; i++) {
            String name = steps[i].replace("~1", "/").replace("~0", "~");
            if (at instanceof Map<?, ?> members && members.containsKey(name)) {
                at = members.get(name);
            } else if (at instanceof List<?> items && name.matches("[0-9]{1,9}") && Integer.parseInt(name) < items.size()) {
                at = items.get(Integer.parseInt(name));
            } else {
                return false;
            }
        }
        return true;
    }

    private static void write(Object tree, StringBuilder out) {
        String separator = "";
        if (tree instanceof String text) {
            quote(text, out);
        } else if (tree instanceof Map<?, ?> members) {
            out.append('{');
            for (var member : members.entrySet()) {
                quote((String) member.getKey(), out.append(separator));
                write(member.getValue(), out.append(':'));
                separator = ",";
            }
            out.append('}');
        } else if (tree instanceof List<?> items) {
            out.append('[');
            for (Object item : items) {
                write(item, out.append(separator));
                separator = ",";
            }
            out.append(']');
        } else if (tree == null || tree instanceof Boolean || tree instanceof Number) {
            out.append(tree);
        } else {
            throw new IllegalArgumentException(tree.getClass().getName() + " is not a JSON value");
        }
    }

    /** Whether a string has the character as it is, whatever is beside it. */
    static boolean isPlain(char c) {
        return c >= ' ' && c != '"' && c != '\\' && !Character.isSurrogate(c);
    }

    private static void quote(String text, StringBuilder out) {
        int at = 0;
        while (at < text.length() && isPlain(text.charAt(at))) {
            at++;
        }
        out.append('"').append(text.substring(0, at));
        while (at < text.length()) {
            int point = text.codePointAt(at);
            at += Character.charCount(point);
            if (point == '"' || point == '\\') {
                out.append('\\').append((char) point);
            } else if (point < ' ' || (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE)) {
                out.append("\\u").append(HexFormat.of().toHexDigits((char) point));
            } else {
                out.appendCodePoint(point);
            }
        }
        out.append('"');
    }
}
