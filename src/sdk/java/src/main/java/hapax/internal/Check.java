package hapax.internal;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/** Checks of options. Each throws {@link IllegalArgumentException}, or returns its argument. */
public final class Check {
    private static final Pattern OPERATION = Pattern.compile("[a-z0-9._-]{1,128}");
    private static final Pattern TENANT = Pattern.compile("[a-z0-9._-]{1,64}(/[a-z0-9._-]{1,64}){0,3}");
    private static final Duration DURATION_MAX = Duration.ofDays(36_500);

    private Check() {}

    public static void that(boolean holds, String otherwise) {
        if (!holds) {
            throw new IllegalArgumentException(otherwise);
        }
    }

    /** For a check of each part of a value, which must not build a message each time. */
    static void that(boolean holds, Supplier<String> otherwise) {
        if (!holds) {
            throw new IllegalArgumentException(otherwise.get());
        }
    }

    public static String operation(String name) {
        that(OPERATION.matcher(name).matches(), "operation is not 1 to 128 of a-z 0-9 . _ -: " + name);
        return name;
    }

    public static String tenant(String name) {
        that(TENANT.matcher(name).matches(), "tenant is not 1 to 4 segments of a-z 0-9 . _ -, joined by /: " + name);
        return name;
    }

    public static String wellFormed(String what, String text) {
        that(Text.isWellFormed(requireNonNull(text, what)), () -> what + " has a lone surrogate");
        return text;
    }

    public static long millis(String option, Duration time) {
        that(!requireNonNull(time, option).isNegative() && time.compareTo(DURATION_MAX) <= 0, option + " is not 0 to 100 years");
        return time.toMillis();
    }
}
