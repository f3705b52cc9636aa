package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.Key;
import hapax.UnavailableException;
import hapax.Verb;
import hapax.harness.Environment;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A TLS port answers plain HTTP with an alert. If it closes with unread bytes, a reset follows, and a try may see only that. */
class WrongSchemeTest {
    private static final byte[] TLS_ALERT = {0x15, 3, 3, 0, 2, 2, 0x32};

    @Test
    void aNodeWithTlsHasAHintAndIsNoOutage() {
        assertHint(Environment.variable("HAPAX_SECURE_NODE").replace("https:", "http:"), "use https in");
    }

    @Test
    void anUnknownAuthorityHasAHint() {
        assertHint(Environment.variable("HAPAX_SECURE_NODE"), "ca.crt");
    }

    @Test
    void theNativePortHasAHint() {
        var node = URI.create(Environment.variable("HAPAX_NODES").split(",")[0]);
        assertHint("http://127.0.0.1:" + (node.getPort() - 30), "port of the HTTP API");
    }

    @Test
    void aResetDoesNotHideAnAlert() throws IOException {
        try (var listener = new ServerSocket(0, 10, InetAddress.getByName("127.0.0.1"))) {
            Background.run(() -> alertOnceAndReset(listener));
            assertHint("http://127.0.0.1:" + listener.getLocalPort(), "use https in");
        }
    }

    private static void assertHint(String node, String hint) {
        try (var client = HapaxClient.builder().nodes(node).timeout(Duration.ofSeconds(3)).build()) {
            var error = assertThrows(UnavailableException.class, () -> client.call(Verb.GET, "op", Key.of("k"), Map.of()));
            assertFalse(error.isOutage(), error.getMessage());
            assertTrue(error.getMessage().contains(hint), error.getMessage());
        }
    }

    private static void alertOnceAndReset(ServerSocket listener) {
        for (boolean isFirst = true; !listener.isClosed(); isFirst = false) {
            try (Socket socket = listener.accept()) {
                skipRequest(socket.getInputStream());
                if (isFirst) {
                    socket.getOutputStream().write(TLS_ALERT);
                } else {
                    socket.setSoLinger(true, 0);
                }
            } catch (IOException e) {
                // The client has hung up, or the test has ended.
            }
        }
    }

    static void skipRequest(InputStream request) throws IOException {
        int last;
        do {
            last = request.read();
        } while (last != '}' && last != -1);
    }
}
