package hapax.internal;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** A strict parser of one document (RFC 8259). */
final class JsonParser {
    /** A long holds every whole number of so many characters. */
    private static final int LONG_DIGITS = 18;

    private final String text;
    private int at;

    JsonParser(String text) {
        this.text = text;
    }

    Object document() {
        Object value = value(0);
        skipSpace();
        expect(at == text.length());
        return value;
    }

    private Object value(int depth) {
        Check.that(depth <= Json.DEPTH_MAX, "the JSON is nested too deeply");
        skipSpace();
        return switch (next()) {
            case '"' -> string();
            case '{' -> object(depth);
            case '[' -> array(depth);
            case 't' -> literal("rue", true);
            case 'f' -> literal("alse", false);
            case 'n' -> literal("ull", null);
            default -> number(at - 1);
        };
    }

    private Boolean literal(String rest, Boolean value) {
        expect(text.startsWith(rest, at));
        at += rest.length();
        return value;
    }

    private Map<String, Object> object(int depth) {
        var members = new LinkedHashMap<String, Object>();
        while (!take('}')) {
            expect((members.isEmpty() || take(',')) && take('"'));
            String name = string();
            expect(take(':'));
            members.put(name, value(depth + 1));
        }
        return members;
    }

    private List<Object> array(int depth) {
        var items = new ArrayList<Object>();
        while (!take(']')) {
            expect(items.isEmpty() || take(','));
            items.add(value(depth + 1));
        }
        return items;
    }

    private String string() {
        int from = at;
        while (at < text.length() && Json.isPlain(text.charAt(at))) {
            at++;
        }
        if (skip('"')) {
            return text.substring(from, at - 1);
        }

        var out = new StringBuilder().append(text, from, at);
        for (char c = next(); c != '"'; c = next()) {
            expect(c >= ' ');
            out.append(c == '\\' ? escaped() : c);
        }
        return out.toString();
    }

    private char escaped() {
        char c = next();
        if (c == 'u') {
            at += 4;
            expect(at <= text.length());
            return (char) HexFormat.fromHexDigits(text, at - 4, at);
        }
        int index = "\"\\/bfnrt".indexOf(c);
        expect(index >= 0);
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    private Number number(int from) {
        at = from;
        skip('-');
        if (!skip('0')) {
            digits();
        }
        int wholeEnd = at;
        if (skip('.')) {
            digits();
        }
        if (skip('e') || skip('E')) {
            if (!skip('+')) {
                skip('-');
            }
            digits();
        }

        if (at > wholeEnd) {
            return new BigDecimal(text.substring(from, at));
        } else if (at - from <= LONG_DIGITS) {
            return Long.parseLong(text, from, at, 10);
        }
        var whole = new BigInteger(text.substring(from, at));
        return whole.bitLength() < Long.SIZE ? Long.valueOf(whole.longValue()) : whole;
    }

    private void digits() {
        int from = at;
        while (at < text.length() && text.charAt(at) >= '0' && text.charAt(at) <= '9') {
            at++;
        }
        expect(at > from);
    }

    private char next() {
        expect(at < text.length());
        return text.charAt(at++);
    }

    private boolean take(char token) {
        skipSpace();
        return skip(token);
    }

    private boolean skip(char c) {
        boolean found = at < text.length() && text.charAt(at) == c;
        if (found) {
            at++;
        }
        return found;
    }

    private void skipSpace() {
        while (at < text.length() && text.charAt(at) <= ' ' && " \t\r\n".indexOf(text.charAt(at)) >= 0) {
            at++;
        }
    }

    private void expect(boolean holds) {
        if (!holds) {
            throw new IllegalArgumentException("invalid JSON at character " + at);
        }
    }
}
