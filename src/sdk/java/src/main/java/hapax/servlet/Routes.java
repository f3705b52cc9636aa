package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.internal.Check;
import hapax.internal.Log;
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
import java.util.concurrent.ConcurrentHashMap;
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

    /** {@code route} is null for an exemption. */
    record Entry(PathPattern path, Route route) {}

    record Match(Route route, Map<String, String> variables) {}

    private final List<Entry> entries;
    private final Route fallback;
    private final Set<String> warnedMethods = ConcurrentHashMap.newKeySet();

    Routes(List<Entry> entries, Route fallback) {
        this.entries = entries;
        this.fallback = fallback;
        List<Route> all = Stream.concat(Stream.of(fallback), entries.stream().map(Entry::route)).filter(Objects::nonNull).toList();
        for (Route route : all) {
            Check.that(route.webhook == null || all.stream().filter(it -> it.operation.equals(route.operation)).count() == 1,
                    "a webhook needs an operation of its own, but another route also has " + route.operation);
        }
        all.forEach(Route::warn);
        for (int i = 0; i < entries.size(); i++) {
            reportIfHidden(entries.get(i), entries.subList(0, i));
        }
    }

    private static void reportIfHidden(Entry entry, List<Entry> earlier) {
        if (entry.route == null) {
            return;
        }
        List<Set<String>> methods =
                UNSAFE_METHODS.stream().map(Set::of).filter(it -> entry.route.forMethods(it).isPresent()).toList();
        for (Entry first : earlier) {
            boolean hasMethods = first.route == null || methods.stream().allMatch(it -> first.route.forMethods(it).isPresent());
            if (!methods.isEmpty() && hasMethods && first.path.covers(entry.path)) {
                String problem = "the route " + entry.path + " never applies, since " + first.path + " comes before it";
                Check.that(!entry.route.isStrict(), problem);
                Log.warningOnce(problem);
            }
        }
    }

    /** Empty if the request is not to be protected. */
    Optional<Match> find(HttpServletRequest request) {
        DispatcherType dispatch = request.getDispatcherType();
        if (dispatch != DispatcherType.REQUEST && dispatch != DispatcherType.FORWARD) {
            return Optional.empty();
        }
        // Any sender can call its request gRPC.
        Optional<Match> match = match(request);
        if (match.isPresent() && match.get().route().verifier == null && isGrpc(request)) {
            Log.warningOnce("gRPC calls pass unprotected: use execute in their handlers");
            return Optional.empty();
        }
        return match;
    }

    private Optional<Match> match(HttpServletRequest request) {
        Set<String> methods = methods(request);
        List<List<String>> paths = entries.isEmpty() ? List.of() : List.of(normalisedPath(request), sentPath(request));
        Route own = null;
        for (Entry entry : entries) {
            boolean isExact = paths.stream().allMatch(entry.path::matchesExactly);
            Optional<Route> protecting = Optional.ofNullable(entry.route).flatMap(route -> route.forMethods(methods));
            if (entry.route == null && isExact) {
                return own == null ? Optional.empty() : passByMethod(own, request);
            } else if (protecting.isPresent()) {
                var variables = paths.stream().flatMap(path -> entry.path.matchLeniently(path).stream()).findFirst();
                if (variables.isPresent()) {
                    return Optional.of(new Match(protecting.get(), variables.get()));
                }
            }
            if (own == null && isExact) {
                own = entry.route;
            }
        }
        if (own != null) {
            return passByMethod(own, request);
        }
        return fallback.forMethods(methods).map(route -> new Match(route, Map.of())).or(() -> passByMethod(fallback, request));
    }

    /** Warns, once for each method, if the client expects protection. */
    private Optional<Match> passByMethod(Route route, HttpServletRequest request) {
        String method = request.getMethod();
        if (UNSAFE_METHODS.contains(method) && route.keySource() instanceof KeySource.Header header
                && request.getHeader(header.name()) != null && Exchange.of(request).isEmpty() && warnedMethods.add(method)) {
            Log.warning(method + " " + request.getRequestURI() + " has a key but runs unprotected: its method is not in methods");
        }
        return Optional.empty();
    }

    private static List<String> normalisedPath(HttpServletRequest request) {
        return PathPattern.split(request.getServletPath() + requireNonNullElse(request.getPathInfo(), ""));
    }

    private static List<String> sentPath(HttpServletRequest request) {
        String uri = request.getRequestURI();
        String path = uri.startsWith(request.getContextPath()) ? uri.substring(request.getContextPath().length()) : uri;
        return PathPattern.split(path).stream().map(segment -> Forms.unescape(segment.split(";", 2)[0], UTF_8)).toList();
    }

    private static boolean isGrpc(HttpServletRequest request) {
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
