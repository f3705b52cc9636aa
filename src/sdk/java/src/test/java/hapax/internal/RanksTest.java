package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import hapax.HapaxClient;
import hapax.Key;
import hapax.Verb;
import hapax.harness.Environment;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class RanksTest {
    /** The node that gets a request and its header, then the status and the header of the answer. A header may be null. */
    private record Step(String node, String echoed, int status, String rank) {}

    private final List<Step> script = new ArrayList<>();
    private final List<Step> taken = new CopyOnWriteArrayList<>();
    private final List<HttpServer> servers = new ArrayList<>();

    @Test
    void requestsEchoTheGreatestRankOfEachCluster() throws IOException {
        script.add(new Step("old", null, 200, null));
        script.add(new Step("old", null, 503, null));
        script.add(new Step("new", null, 200, rank(1, 2)));
        for (String ignored : Arrays.asList(rank(1, 1), null, rank(1, 9) + "0", "0" + rank(1, 9), rank(1, 15).replace('f', 'F'),
                rank(1, 9).replace('.', '-'), joined(9, 2))) {
            script.add(new Step("new", rank(1, 2), 200, ignored));
        }

        // A refusal has a rank too. The old cluster learns of it, and is passed over.
        script.add(new Step("new", rank(1, 2), 503, rank(1, 3)));
        script.add(new Step("old", rank(1, 3), 503, null));

        // The ninth cluster is ignored, and the first still rises.
        for (int known = 1; known <= 8; known++) {
            script.add(new Step("new", joined(3, known), 200, rank(known + 1, 1)));
        }
        script.add(new Step("new", joined(3, 8), 200, rank(1, 4)));
        script.add(new Step("new", joined(4, 8), 200, null));

        HapaxClient client = Environment.client().nodes(serve("old"), serve("new")).build();
        while (taken.size() < script.size()) {
            assertTrue(client.call(Verb.GET, "op", Key.of("k"), Map.of()).is("state"));
        }
        assertEquals(script, taken);
    }

    @AfterEach
    void stopServers() {
        servers.forEach(server -> server.stop(0));
    }

    private static String rank(int cluster, int number) {
        return "%032x.%016x".formatted(cluster, number);
    }

    private static String joined(int first, int clusters) {
        return IntStream.rangeClosed(1, clusters).mapToObj(id -> rank(id, id == 1 ? first : 1)).collect(joining(","));
    }

    private String serve(String name) throws IOException {
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/v1/", exchange -> {
            try (exchange) {
                Step next = script.get(taken.size());
                taken.add(new Step(name, exchange.getRequestHeaders().getFirst("Hapax-Rank"), next.status, next.rank));

                if (next.rank != null) {
                    exchange.getResponseHeaders().set("Hapax-Rank", next.rank);
                }
                var answer = next.status == 200 ? Map.of("reply", "state") : Map.of("reply", "unavailable", "definite", true);
                byte[] body = Json.write(answer).getBytes(UTF_8);
                exchange.sendResponseHeaders(next.status, body.length);
                exchange.getResponseBody().write(body);
            }
        });
        server.start();
        servers.add(server);
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }
}
