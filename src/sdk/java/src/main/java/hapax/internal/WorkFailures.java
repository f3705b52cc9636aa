package hapax.internal;

import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;

/** The exceptions that protected work has thrown. They reach callers unchanged, yet a consumer must tell them from others. */
public final class WorkFailures {
    private static final Map<Throwable, Boolean> THROWN = Collections.synchronizedMap(new WeakHashMap<>());

    private WorkFailures() {}

    public static void add(Throwable thrown) {
        THROWN.put(thrown, true);
    }

    public static boolean includes(Throwable thrown) {
        return THROWN.containsKey(thrown);
    }
}
