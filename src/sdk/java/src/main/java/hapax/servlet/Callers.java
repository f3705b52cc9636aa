package hapax.servlet;

import hapax.internal.Check;
import hapax.internal.Lazy;
import hapax.internal.Log;
import jakarta.servlet.http.HttpServletRequest;
import java.math.BigInteger;
import java.security.Principal;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Checks the name of a caller. One that changes between two tries gives each try its own keys, and both run. */
final class Callers {
    private static final List<String> NO_CALLERS = List.of("null", "anonymousUser"); // From String.valueOf and Spring Security.
    private static final String REMEDY = "make caller return the id of the client, or give its principal a name";

    /** What {@link Object#toString} writes, also for an array or a lambda. A host name goes on after its hex digits. */
    private static final Pattern HASH =
            Pattern.compile("(?<![\\p{L}\\w.$/])(\\[*+[\\p{L}\\w.$/]++;?)@([0-9a-f]{1,8})(?![\\w-]|\\.\\w)");
    private static final Pattern LIKE_A_CLASS = Pattern.compile("\\[.*|.*\\$\\$Lambda.*|(.*\\.)?\\p{Lu}[^.]*");
    private static final Pattern LIKE_A_HASH = Pattern.compile("(?=.*[0-9]).{6,8}");
    private static final Pattern LIKE_A_RECORD = Pattern.compile("[\\w.$]*+ ?[\\[({]\\w++=.*[\\])}]", Pattern.DOTALL);

    private Callers() {}

    /** Empty if the request is to be refused. */
    static Optional<String> name(Object id, HttpServletRequest request, boolean mustBeId) {
        if (id == null) {
            return unknown();
        }
        Check.that(isId(id), "caller must return a String, a UUID or an integer, not a " + id.getClass().getName());
        String name = Check.wellFormed("the caller", id.toString());
        if (name.isBlank() || NO_CALLERS.contains(name)) {
            return unknown();
        }

        Object principal = principal(request);
        if (HASH.matcher(name).results().anyMatch(hash -> isOfIdentity(hash, principal))) {
            Log.errorOnce("a request is refused, since its caller holds an object's identity hash, which differs for each try: "
                    + REMEDY);
            return Optional.empty();
        }
        boolean isText = principal != null && !isId(principal) && name.equals(principal.toString());
        if (isText || LIKE_A_RECORD.matcher(name).matches()) {
            if (mustBeId) {
                Log.errorOnce("a request is refused, since its caller is an object's text, which may change: " + REMEDY);
                return Optional.empty();
            }
            Log.warningOnce("a caller is an object's toString(), and a retry runs again if that text has changed: " + REMEDY);
        }
        return Optional.of(name);
    }

    private static Optional<String> unknown() {
        Log.warningOnce("a request is refused, since its caller is unknown: put the filter after authentication, "
                + "and exempt public paths or give them one caller");
        return Optional.empty();
    }

    private static boolean isId(Object id) {
        return Stream.of(String.class, UUID.class, Integer.class, Long.class, BigInteger.class).anyMatch(it -> it.isInstance(id));
    }

    private static boolean isOfIdentity(MatchResult hash, Object principal) {
        try {
            ClassLoader loader = principal == null || principal.getClass().getClassLoader() == null
                    ? Thread.currentThread().getContextClassLoader() : principal.getClass().getClassLoader();
            Class<?> type = Class.forName(hash.group(1), false, loader);
            boolean printsOwnHash = type.getMethod("hashCode").getDeclaringClass() != Object.class
                    && type.getMethod("toString").getDeclaringClass() == Object.class;
            // Entities often return the hash of their class, which is the same for all callers.
            return !printsOwnHash || hash.group(2).equals(Integer.toHexString(type.hashCode()));
        } catch (ReflectiveOperationException | LinkageError noSuchClass) {
            return LIKE_A_CLASS.matcher(hash.group(1)).matches() && LIKE_A_HASH.matcher(hash.group(2)).matches();
        }
    }

    /** The object that Spring Security has authenticated, or null. */
    private static Object principal(HttpServletRequest request) {
        Principal user = request.getUserPrincipal();
        if (user == null || !Lazy.inherits(user.getClass(), "org.springframework.security.core.Authentication")) {
            return null;
        }
        try {
            var getter = user.getClass().getMethod("getPrincipal");
            getter.trySetAccessible();
            return getter.invoke(user);
        } catch (ReflectiveOperationException e) {
            return null;
        }
    }
}
