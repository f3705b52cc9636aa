package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.internal.Check;
import hapax.internal.Json;
import hapax.internal.Lazy;
import hapax.internal.Log;
import jakarta.servlet.http.HttpServletRequest;
import java.math.BigInteger;
import java.security.Principal;
import java.util.Base64;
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

    private static final Pattern OUTSIDE_A_JWT = Pattern.compile("[^A-Za-z0-9._-]+");

    private Callers() {}

    /** Empty if the request has no caller, and is to be refused. */
    static Optional<String> name(Object id) {
        if (id == null) {
            return unknown();
        }
        Check.that(isId(id), "caller must return a String, a UUID or an integer, not a " + id.getClass().getName());
        String name = Check.wellFormed("the caller", id.toString());
        return name.isBlank() || NO_CALLERS.contains(name) ? unknown() : Optional.of(name);
    }

    /** Whether the request is to be refused, since its retry may have another name. The log has the remedy, but not the name. */
    static boolean isUnstable(String name, HttpServletRequest request) {
        Object principal = principal(request);
        boolean isText = principal != null && !isId(principal) && name.equals(principal.toString());

        String why;
        if (HASH.matcher(name).results().anyMatch(hash -> isOfIdentity(hash, principal))) {
            why = "holds an object's identity hash, which differs for each try";
        } else if (isText || LIKE_A_RECORD.matcher(name).matches()) {
            why = "is an object's toString(), which may change";
        } else if (OUTSIDE_A_JWT.splitAsStream(name).anyMatch(Callers::isExpiringJwt)) {
            why = "holds a JWT that expires, and a retry may bring a new one";
        } else {
            return false;
        }
        Log.errorOnce("a request is refused, since its caller " + why + ": " + REMEDY);
        return true;
    }

    private static boolean isExpiringJwt(String piece) {
        String[] parts = piece.split("\\.", -1);
        try {
            return parts.length == 3
                    && Json.object(Json.parse(new String(Base64.getUrlDecoder().decode(parts[1]), UTF_8))).containsKey("exp");
        } catch (IllegalArgumentException noJwt) {
            return false;
        }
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
