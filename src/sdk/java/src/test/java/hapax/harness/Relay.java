package hapax.harness;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import hapax.internal.Json;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** A proxy before the shared node. It records the calls, and lets a test drop, delay or change each one. */
public final class Relay implements AutoCloseable {
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

    /** If it returns null, the connection breaks. */
    public interface Handler {
        Answer handle(Request request) throws IOException, InterruptedException;
    }

    /** {@code number} counts the requests of one verb, from 1. */
    public record Request(String verb, int number, Map<String, Object> body) {
        public boolean is(String name) {
            return verb.equals(name);
        }

        public boolean marks() {
            return Boolean.TRUE.equals(body.get("mark"));
        }

        public Answer forward() throws IOException, InterruptedException {
            var request = HttpRequest.newBuilder(URI.create(Environment.variable("HAPAX_NODES") + "/v1/" + verb))
                    .header("Content-Type", "application/json").POST(BodyPublishers.ofString(Json.write(body)));
            var response = HTTP.send(request.build(), BodyHandlers.ofString());
            return new Answer(response.statusCode(), Json.object(Json.parse(response.body())), null);
        }

        /** Gives no answer for as long as the relay runs. */
        public Answer withhold() throws InterruptedException {
            new CountDownLatch(1).await();
            return null;
        }
    }

    /** {@code leader} is the hint, or null. */
    public record Answer(int status, Map<String, Object> body, String leader) {
        public static Answer problem(int status, String reply, boolean isDefinite) {
            return new Answer(status, Map.of("reply", reply, "definite", isDefinite), null);
        }

        public Answer with(String member, Object value) {
            var changed = new HashMap<>(body);
            changed.put(member, value);
            return new Answer(status, changed, leader);
        }

        public Answer atLogTime(long timeMs) {
            return with("witness", Map.of("time_ms", timeMs));
        }
    }

    private final List<Request> requests = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final HttpServer server;

    public Relay(Handler handler) throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.setExecutor(threads);
        server.createContext("/v1/", exchange -> serve(exchange, handler));
        server.start();
    }

    public String hostPort() {
        return "127.0.0.1:" + server.getAddress().getPort();
    }

    public String url() {
        return "http://" + hostPort();
    }

    public synchronized List<Request> requests() {
        return List.copyOf(requests);
    }

    /** The verbs so far, with {@code +mark} for each request that asks for the mark. */
    public List<String> verbs() {
        return requests().stream().map(it -> it.verb + (it.marks() ? "+mark" : "")).toList();
    }

    private void serve(HttpExchange exchange, Handler handler) throws IOException {
        try (exchange) {
            String verb = exchange.getRequestURI().getPath().substring("/v1/".length());
            Answer answer = handler.handle(note(verb, new String(exchange.getRequestBody().readAllBytes(), UTF_8)));
            if (answer != null) {
                byte[] body = Json.write(answer.body).getBytes(UTF_8);
                if (answer.leader != null) {
                    exchange.getResponseHeaders().set("Hapax-Leader", answer.leader);
                }
                exchange.sendResponseHeaders(answer.status, body.length);
                exchange.getResponseBody().write(body);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized Request note(String verb, String body) {
        int number = 1 + (int) requests.stream().filter(it -> it.is(verb)).count();
        var request = new Request(verb, number, Json.object(Json.parse(body)));
        requests.add(request);
        return request;
    }

    @Override
    public void close() {
        server.stop(0);
        threads.shutdownNow();
    }
}
