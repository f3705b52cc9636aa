package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.HapaxClient;
import hapax.Key;
import hapax.UnavailableException;
import hapax.Verb;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A server that is not a node shows a wrong address, unless it is a proxy that reaches no node. */
class OutageTest {
    @Test
    void aPageIsNoOutage() throws IOException {
        assertOutage(false, page(200));
        assertOutage(false, page(500));
    }

    @Test
    void anotherProtocolIsNoOutage() throws IOException {
        assertOutage(false, "-ERR unknown command\r\n");
        assertOutage(false, "no line end");
    }

    @Test
    void aProxyWithoutNodesIsAnOutage() throws IOException {
        assertOutage(true, page(502));
        assertOutage(true, page(503));
        assertOutage(true, page(504));
    }

    @Test
    void halfAResponseIsAnOutage() throws IOException {
        assertOutage(true, "HTTP/1.1 200");
        assertOutage(true, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{");
    }

    private static String page(int status) {
        return "HTTP/1.1 " + status + " X\r\nConnection: close\r\nContent-Length: 6\r\n\r\n<html>";
    }

    private static void assertOutage(boolean expected, String response) throws IOException {
        var builder = HapaxClient.builder().timeout(Duration.ofSeconds(expected ? 1 : 3));
        try (var listener = new ServerSocket(0, 10, InetAddress.getByName("127.0.0.1"));
                var client = builder.nodes("http://127.0.0.1:" + listener.getLocalPort()).build()) {
            Background.run(() -> respondOnce(listener, response));
            var error = assertThrows(UnavailableException.class, () -> client.call(Verb.GET, "op", Key.of("k"), Map.of()));
            assertEquals(expected, error.isOutage(), error.getMessage());
        }
    }

    /** Later tries meet silence. */
    private static void respondOnce(ServerSocket listener, String response) {
        try (Socket socket = listener.accept()) {
            WrongSchemeTest.skipRequest(socket.getInputStream());
            socket.getOutputStream().write(response.getBytes(UTF_8));
        } catch (IOException e) {
            // The client has hung up, or the test has ended.
        }
    }
}
