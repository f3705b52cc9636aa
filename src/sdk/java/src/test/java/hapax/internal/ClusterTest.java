package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import hapax.HapaxClient;
import hapax.HapaxException;
import hapax.Key;
import hapax.Reply;
import hapax.UnavailableException;
import hapax.Verb;
import hapax.harness.Environment;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Failover and TLS. */
class ClusterTest {
    private final Path user = Path.of(Environment.variable("HAPAX_SECURE_USER"));

    private static Reply get(HapaxClient client) {
        return client.call(Verb.GET, "op", Key.of("k"), Map.of());
    }

    private static HapaxClient beginningWith(ServerSocket listener) {
        return Environment.client().timeout(Duration.ofSeconds(4))
                .nodes("http://127.0.0.1:" + listener.getLocalPort(), Environment.variable("HAPAX_NODES")).build();
    }

    @Test
    void aFrozenNodeFailsNoneOfManyCalls() throws IOException {
        try (var silent = new ServerSocket(0, 100, InetAddress.getByName("127.0.0.1"))) {
            HapaxClient client = beginningWith(silent);
            var calls = IntStream.range(0, 30).mapToObj(i -> client.once("op", "k" + i, 1, Long.class).waitUpTo(Duration.ZERO)
                    .executeAsync(execution -> CompletableFuture.completedFuture(execution.attempt()))).toList();
            calls.forEach(call -> assertEquals(1, call.join().value()));
        }
    }

    @Test
    void aNodeThatFreezesWithinItsResponseIsPassedOver() throws Exception {
        try (var listener = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            var reply = CompletableFuture.supplyAsync(() -> get(beginningWith(listener)));
            try (Socket socket = listener.accept()) {
                socket.getOutputStream().write("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{".getBytes(UTF_8));
                assertEquals("state", reply.get().name());
            }
        }
    }

    @Test
    void aCertificateIsUsedOnceItAppears(@TempDir Path directory) throws IOException {
        Files.copy(user.resolve("ca.crt"), directory.resolve("ca.crt"));
        HapaxClient client = Environment.client().nodes(Environment.variable("HAPAX_SECURE_NODE")).security(directory).build();
        assertEquals("unauthenticated", replyName(client));
        Files.copy(user.resolve("own.key"), directory.resolve("tls.key"));
        Files.copy(user.resolve("own.crt"), directory.resolve("tls.crt"));
        while (replyName(client).equals("unauthenticated")) {
            LockSupport.parkNanos(Duration.ofMillis(100).toNanos());
        }
        assertEquals("state", replyName(client));
    }

    private static String replyName(HapaxClient client) {
        try {
            return get(client).name();
        } catch (HapaxException e) {
            return e.reply().name();
        }
    }

    @Test
    void aNodeOfAnUnknownAuthorityIsNotTrusted() {
        var client = Environment.client().nodes(Environment.variable("HAPAX_SECURE_NODE")).timeout(Duration.ofSeconds(2)).build();
        assertFalse(assertThrows(UnavailableException.class, () -> get(client)).isOutage());
    }

    @Test
    void aTokenIsSentAsABearer(@TempDir Path directory) throws Exception {
        Files.copy(user.resolve("ca.crt"), directory.resolve("ca.crt"));
        Files.writeString(directory.resolve("token"), "\uFEFFmade-up\r\n");
        var server = HttpsServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(Credentials.read(user.resolveSibling("node-1")).context()));
        server.createContext("/", exchange -> {
            var echo = Map.of("reply", "state", "seen", exchange.getRequestHeaders().getFirst("Authorization"));
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write(Json.write(echo).getBytes(UTF_8));
            exchange.close();
        });
        server.start();
        try {
            var client = Environment.client().nodes("https://127.0.0.1:" + server.getAddress().getPort()).security(directory);
            assertEquals(Optional.of("Bearer made-up"), get(client.build()).text("seen"));
        } finally {
            server.stop(0);
        }
    }

    /** Building a client opens no connection and looks up no name. */
    @Test
    void unsafeSettingsAreRefused(@TempDir Path empty) {
        List.of(Environment.client().security(user),
                Environment.client().nodes("http://node.invalid"),
                Environment.client().nodes("no address"),
                Environment.client().nodes(Environment.variable("HAPAX_SECURE_NODE")).security(empty)
        ).forEach(builder -> assertThrows(IllegalArgumentException.class, builder::build));
    }
}
