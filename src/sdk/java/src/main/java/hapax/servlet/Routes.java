package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.internal.Check;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Chooses the options for a request.
 *
 * <p>A container routes by the normalised path, and Spring by the segments as they were sent. A route matches either, leniently.
 * A request goes unprotected because of its path only if both match exactly.
 */
final class Routes {
    static final List<String> OVERRIDE_HEADERS = List.of("x-http-method-override", "x-http-method", "x-method-override");

    private static final Set<String> UNSAFE_METHODS = Set.of("POST", "PATCH", "PUT", "DELETE");
    private static final Pattern GRPC = Pattern.compile("application/grpc([+;].*)?", Pattern.CASE_INSENSITIVE);

    private static final PathPattern ALL_PATHS = new PathPattern("/{*rest}");
    private static final String RECOVER_REMEDY = "set it on one route, and give that an operation of its own. "
            + "A new operation has new keys, so change it only once the route's retries have ended and its doubts are resolved";

    /** {@code route} is null for an exemption. */
    record Entry(PathPattern path, Route route) {}

    record Match(Route route, Map<String, String> variables) {}

    private final List<Entry> entries;
    private final Route fallback;

    /** With {@code areAllChosen}, a request without a route needs a key like any other. Without, it may bring one. */
    Routes(List<Entry> entries, Route fallback, boolean areAllChosen) {
        this.entries = entries;
        this.fallback = areAllChosen ? fallback : fallback.defaults();

        List<Route> all = Stream.concat(Stream.of(fallback), entries.stream().map(Entry::route)).filter(Objects::nonNull).toList();
        Check.that(fallback.recovery == null, "recover would judge every route by one lookup: " + RECOVER_REMEDY);
        for (Route route : all) {
            boolean hasOwnOperation = all.stream().filter(it -> it.operation.equals(route.operation)).count() == 1;
            Check.that(route.webhook == null || hasOwnOperation,
                    "a webhook needs an operation of its own, but another route also has " + route.operation);
            Check.that(route.recovery == null || (hasOwnOperation && !route.operation.equals("http")),
                    "recover would judge every route of the operation " + route.operation + ": " + RECOVER_REMEDY);
        }
        Check.that(entries.stream().noneMatch(it -> it.route != null && it.route.recovery != null && it.path.covers(ALL_PATHS)),
                "recover would judge every path by one lookup: " + RECOVER_REMEDY);
        for (int i = 0; i < entries.size(); i++) {
            refuseIfHidden(entries.get(i), entries.subList(0, i));
        }
    }

    private static void refuseIfHidden(Entry entry, List<Entry> earlier) {
        if (entry.route == null) {
            return;
        }
        List<Set<String>> methods =
                UNSAFE_METHODS.stream().map(Set::of).filter(it -> entry.route.forMethods(it).isPresent()).toList();
        for (Entry first : earlier) {
            boolean hasMethods = first.route == null || methods.stream().allMatch(it -> first.route.forMethods(it).isPresent());
            Check.that(methods.isEmpty() || !hasMethods || !first.path.covers(entry.path),
                    "the route " + entry.path + " never applies, since " + first.path + " comes before it");
        }
    }

    /** Empty if the request is not to be protected. */
    Optional<Match> find(HttpServletRequest request) {
        DispatcherType dispatch = request.getDispatcherType();
        if (dispatch != DispatcherType.REQUEST && dispatch != DispatcherType.FORWARD) {
            return Optional.empty();
        }
        return match(request);
    }

    private Optional<Match> match(HttpServletRequest request) {
        Set<String> methods = methods(request);
        List<List<String>> paths = entries.isEmpty() ? List.of() : List.of(normalisedPath(request), sentPath(request));
        Entry ofOtherMethods = null; // It applies unless a later entry has these methods, or exempts the same path.
        for (Entry entry : entries) {
            boolean isExact = paths.stream().allMatch(entry.path::matchesExactly);
            if (entry.route == null && isExact && (ofOtherMethods == null || ofOtherMethods.path.covers(entry.path))) {
                return Optional.empty();
            }

            Optional<Match> match = Optional.ofNullable(entry.route).flatMap(route -> route.forMethods(methods))
                    .flatMap(route -> variables(entry, paths).map(variables -> new Match(route, variables)));
            if (match.isPresent()) {
                return match;
            } else if (ofOtherMethods == null && entry.route != null && isExact) {
                ofOtherMethods = entry;
            }
        }

        // A request that brings a key is protected whatever its method, unless that is safe.
        Route own = ofOtherMethods == null ? fallback : ofOtherMethods.route;
        return own.forMethods(methods).or(() -> Route.areSafe(methods) ? Optional.empty() : Optional.of(own.forOtherMethods()))
                .map(chosen -> new Match(chosen, Map.of()));
    }

    private static Optional<Map<String, String>> variables(Entry entry, List<List<String>> paths) {
        return paths.stream().flatMap(path -> entry.path.matchLeniently(path).stream()).findFirst();
    }

    private static List<String> normalisedPath(HttpServletRequest request) {
        return PathPattern.split(request.getServletPath() + requireNonNullElse(request.getPathInfo(), ""));
    }

    private static List<String> sentPath(HttpServletRequest request) {
        String uri = request.getRequestURI();
        String path = uri.startsWith(request.getContextPath()) ? uri.substring(request.getContextPath().length()) : uri;
        return PathPattern.split(path).stream().map(segment -> Forms.unescape(segment.split(";", 2)[0], UTF_8)).toList();
    }

    static boolean isGrpc(HttpServletRequest request) {
        return request.getProtocol().startsWith("HTTP/2")
                && GRPC.matcher(requireNonNullElse(request.getContentType(), "")).matches();
    }

    /** The method as sent, and those that overrides name. */
    private static Set<String> methods(HttpServletRequest request) {
        var methods = new ArrayList<>(List.of(request.getMethod()));
        if (!request.getMethod().equals("OPTIONS")) {
            for (String header : OVERRIDE_HEADERS) {
                Collections.list(request.getHeaders(header)).forEach(line -> Collections.addAll(methods, line.split(",")));
            }
            Forms.parse(request.getQueryString(), UTF_8).stream().filter(pair -> pair.name().equalsIgnoreCase("_method"))
                    .forEach(pair -> methods.add(pair.value()));
        }
        return methods.stream().map(method -> method.strip().toUpperCase(Locale.ROOT)).collect(Collectors.toSet());
    }
}
