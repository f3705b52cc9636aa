package hapax.servlet;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import hapax.internal.Text;
import jakarta.servlet.http.HttpServletRequest;
import java.net.URLEncoder;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/** What a node gets of a request. */
final class ClaimMembers {
    private static final Pattern NOT_ASCII = Pattern.compile("[^!-~]+");

    private static final List<String> SIGNATURE_HEADERS = List.of("stripe-signature", "x-hub-signature-256",
            "x-shopify-hmac-sha256", "webhook-id", "webhook-timestamp", "webhook-signature", "svix-id", "svix-timestamp",
            "svix-signature", "x-twilio-signature");

    private ClaimMembers() {}

    /** The member {@code http} of a claim. */
    static Map<String, Object> http(Routes.Match match, HttpServletRequest request, byte[] sent) {
        Route route = match.route();
        List<String> ignored = route.secret == null ? route.ignoredFields : List.of(); // A signature covers every byte.
        byte[] body = withoutFields(request, sent, ignored);
        String query = request.getQueryString();
        String target = request.getRequestURI() + (query == null ? "" : "?" + Forms.without(query, ignored));
        var http = new HashMap<String, Object>(Map.of("method", request.getMethod(),
                "host", requireNonNullElse(request.getHeader("host"), request.getServerName()),
                "target", NOT_ASCII.matcher(target).replaceAll(it -> URLEncoder.encode(it.group(), UTF_8).replace("+", "%20")),
                "headers", headers(route, request), "body", ""));

        boolean needsBody = route.webhook == null || route.secret != null || route.keySource().isInBody();
        if (needsBody && body.length > RequestBody.SENT_BYTES_MAX) {
            http.put("body_sha256", Text.sha256(withoutBoundary(request.getContentType(), body)));
        } else if (needsBody) {
            http.put("body", Text.base64(body));
        }

        if (route.keySource() instanceof KeySource.Several several && !several.variables().isEmpty()) {
            var parameters = new HashMap<>(match.variables());
            parameters.keySet().retainAll(several.variables());
            http.put("parameters", parameters);
        }
        return http;
    }

    private static List<List<String>> headers(Route route, HttpServletRequest request) {
        var names = new LinkedHashSet<>(List.of("content-type", "content-encoding", Route.DEFAULT_KEY.name()));
        names.addAll(Routes.OVERRIDE_HEADERS);
        names.addAll(route.fingerprintHeaders);
        route.firstSentHeader().ifPresent(names::add);
        names.addAll(route.keySource().headers());
        if (route.secret != null) {
            names.addAll(SIGNATURE_HEADERS);
        }

        var headers = new ArrayList<List<String>>();
        names.forEach(name -> Collections.list(request.getHeaders(name)).forEach(value -> headers.add(List.of(name, value))));
        return headers;
    }

    /** All other bytes stay, so a request without these fields keeps its fingerprint. */
    private static byte[] withoutFields(HttpServletRequest request, byte[] body, List<String> names) {
        if (names.isEmpty() || request.getHeader("content-encoding") != null) {
            return body;
        } else if (Forms.isForm(request)) {
            return Forms.without(new String(body, ISO_8859_1), names).getBytes(ISO_8859_1);
        }
        return Multipart.isMultipart(request) ? Multipart.withEmptied(request, body, names) : body;
    }

    /** A retry of an upload has another boundary. */
    private static byte[] withoutBoundary(String type, byte[] body) {
        boolean isMultipart = type != null && type.strip().toLowerCase(Locale.ROOT).startsWith("multipart/");
        Optional<String> boundary = isMultipart ? HeaderValues.parameter(type, "boundary") : Optional.empty();
        return boundary.map(it -> new String(body, ISO_8859_1).replace("--" + it, "--").getBytes(ISO_8859_1)).orElse(body);
    }
}
