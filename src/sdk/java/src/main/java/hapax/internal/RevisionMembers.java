package hapax.internal;

import java.math.BigInteger;
import java.util.Map;
import java.util.regex.Pattern;

/** The members {@code revision} and {@code expect} of a claim. They are sent as decimal strings, which no JSON parser rounds. */
public final class RevisionMembers {
    private static final Pattern DIGITS = Pattern.compile("0*[0-9]{1,19}");

    private RevisionMembers() {}

    /** Throws {@link IllegalArgumentException} unless the value is exactly a revision. Null is none: it would make a plain key. */
    public static String digits(String name, Object value) {
        boolean isExact = value instanceof Long || value instanceof Integer || value instanceof Short || value instanceof Byte
                || value instanceof BigInteger || value instanceof String;
        String text = String.valueOf(value);
        Check.that(isExact && DIGITS.matcher(text).matches() && new BigInteger(text).bitLength() < Long.SIZE,
                name + " is not an integer from 0 to 2^63-1, or its digits: " + text);
        return Long.toString(Long.parseLong(text));
    }

    /** Throws {@link IllegalArgumentException} unless the two fit together. Each is absent, or comes from {@link #digits}. */
    public static void checkExpect(Map<String, Object> claim) {
        if (claim.get("expect") instanceof String expect) {
            Check.that(claim.get("revision") instanceof String revision && Long.parseLong(expect) < Long.parseLong(revision),
                    "expect is " + expect + ", and needs a revision above it");
        }
    }
}
