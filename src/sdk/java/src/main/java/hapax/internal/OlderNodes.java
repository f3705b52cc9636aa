package hapax.internal;

import hapax.Reply;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** What a node of version 0.2.0 does not know of the middleware protocol. */
public final class OlderNodes {
    private static final Set<String> NEW_MEMBERS =
            Set.of("route.strict", "route.any_path", "route.keep_body", "http.body_sha256", "http.parameters", "http.begun");
    private static final Set<String> NEW_SENDERS = Set.of("adyen", "twilio", "svix");
    /** The statuses on which that version can release a key. */
    private static final Set<Integer> RELEASING =
            Set.of(307, 308, 401, 403, 404, 405, 407, 408, 409, 411, 413, 414, 415, 421, 425, 426, 428, 429, 431, 503);

    private OlderNodes() {}

    /** Whether the reply refuses a call with these members for a new one. That is logged. */
    public static boolean hasRefused(Reply reply, Map<String, Object> members) {
        String field = reply.text("field").orElse("");
        Map<String, Object> route = Json.object(members.get("route"));
        boolean isNew = NEW_MEMBERS.contains(field) || (field.equals("route.key_from") && hasKeyList(route))
                || (field.equals("route.webhook") && hasNewSender(route));
        if (!isNew || !reply.is("invalid")) {
            return false;
        }
        Log.warningOnce(field + " needs nodes of 0.3.0: upgrade the cluster");
        return true;
    }

    /** The members of an end or a resolve. That node must not release what a newer one would keep. */
    static Map<String, Object> withoutNewMembers(Map<String, Object> members) {
        var route = new HashMap<>(Json.object(members.get("route")));
        var http = new HashMap<>(Json.object(members.get("http")));
        int status = (Integer) http.get("status");
        boolean isEnd = members.containsKey("context");
        boolean mayRelease = route.containsKey("webhook") ? status >= 300 : RELEASING.contains(status);
        boolean wouldRelease = http.containsKey("begun") && mayRelease;
        if (isEnd && (wouldRelease || (route.containsKey("strict") && status >= 400))) {
            var outcomes = new HashMap<>(Json.object(route.getOrDefault("outcomes", Map.of())));
            outcomes.putIfAbsent(Integer.toString(status), "in_doubt");
            route.put("outcomes", outcomes);
        }

        route.keySet().removeIf(name -> NEW_MEMBERS.contains("route." + name));
        http.keySet().removeIf(name -> NEW_MEMBERS.contains("http." + name));
        if (hasKeyList(route)) {
            route.remove("key_from");
        }
        if (hasNewSender(route)) {
            route.put("webhook", "standard"); // Senders differ only in their key, which is known by now.
        }

        var older = new HashMap<>(members);
        older.putAll(Map.of("route", route, "http", http));
        return older;
    }

    private static boolean hasKeyList(Map<String, Object> route) {
        return route.get("key_from") instanceof List;
    }

    private static boolean hasNewSender(Map<String, Object> route) {
        return NEW_SENDERS.contains(String.valueOf(route.get("webhook")));
    }
}
