package hapax.internal;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * The greatest {@code Hapax-Rank} that a client has seen of each cluster.
 *
 * <p>Every request echoes them, so that a cluster that a restore has replaced refuses it.
 */
final class Ranks {
    static final String HEADER = "Hapax-Rank";

    private static final Pattern RANK = Pattern.compile("([0-9a-f]{32})\\.[0-9a-f]{16}");
    private static final int CLUSTERS_MAX = 8;

    private final Map<String, String> byCluster = new LinkedHashMap<>();
    private volatile String header;

    /** The header for a request, or null until an answer has had a rank. */
    String header() {
        return header;
    }

    /** Takes the header of an answer. */
    void note(String rank) {
        var match = RANK.matcher(rank);
        if (!match.matches()) {
            return;
        }

        synchronized (this) {
            String known = byCluster.get(match.group(1));
            if (known == null ? byCluster.size() < CLUSTERS_MAX : rank.compareTo(known) > 0) {
                byCluster.put(match.group(1), rank);
                header = String.join(",", byCluster.values());
            }
        }
    }
}
