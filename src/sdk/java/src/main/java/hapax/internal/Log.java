package hapax.internal;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The logger {@code hapax}. Messages name records, and never hold requests or results. */
public final class Log {
    private static final System.Logger LOGGER = System.getLogger("hapax");
    private static final int REMEMBERED_MAX = 1024;
    private static final Set<String> LOGGED = ConcurrentHashMap.newKeySet();

    private Log() {}

    /** Once for each text and process. */
    public static void warningOnce(String message) {
        warningUnlessSeen(false, message);
    }

    /** Warns of a name that may be misspelt: once, and only if no earlier request had it. */
    public static void warningUnlessSeen(boolean isSeen, String message) {
        if (isNew(message) && !isSeen) {
            warning(message);
        }
    }

    public static void errorOnce(String message) {
        if (isNew(message)) {
            error(message);
        }
    }

    private static boolean isNew(String message) {
        if (LOGGED.size() >= REMEMBERED_MAX && !LOGGED.contains(message)) {
            LOGGED.clear();
        }
        return LOGGED.add(message);
    }

    public static void warning(String message) {
        LOGGER.log(System.Logger.Level.WARNING, message);
    }

    /** {@code cause} may be null. */
    public static void warning(String message, Throwable cause) {
        LOGGER.log(System.Logger.Level.WARNING, message, cause);
    }

    public static void error(String message) {
        LOGGER.log(System.Logger.Level.ERROR, message);
    }

    public static void error(String message, Throwable cause) {
        LOGGER.log(System.Logger.Level.ERROR, message, cause);
    }
}
