package hapax.boot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.Key;
import hapax.Reply;
import hapax.Verb;
import hapax.testing.TestNode;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ConfigurableApplicationContext;

@Timeout(60)
class SpringBootTest {
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private static final Logger LOGGER = Logger.getLogger("hapax");
    private static final List<String> LOG = new CopyOnWriteArrayList<>();

    private static TestNode node;
    private static HapaxClient client;
    private static ConfigurableApplicationContext context;

    @BeforeAll
    static void start() {
        node = TestNode.start();
        client = node.client().build();
        var application = new SpringApplication(Application.class);
        application.addInitializers(it -> it.getBeanFactory().registerSingleton("client", client));
        context = application.run("--server.address=127.0.0.1", "--server.port=0", "--spring.datasource.url=jdbc:sqlite::memory:");
        LOGGER.setFilter(entry -> LOG.add(entry.getMessage()));
    }

    @AfterAll
    static void stop() {
        context.close();
        node.close();
    }

    private static HttpResponse<String> post(String target, String token) throws Exception {
        var uri = URI.create("http://127.0.0.1:" + context.getEnvironment().getProperty("local.server.port") + target);
        var request = HttpRequest.newBuilder(uri).headers("Idempotency-Key", target, "X-Token", token);
        return HTTP.send(request.POST(BodyPublishers.noBody()).build(), BodyHandlers.ofString());
    }

    /** The statuses of two tries, and how often they have charged. The target is also the key. */
    private static List<Integer> twice(String target, String token) throws Exception {
        return List.of(post(target, token).statusCode(), post(target, token).statusCode(),
                Application.CHARGES.getOrDefault(target, 0));
    }

    private static Reply record(String key) {
        return client.withTenant(client.tenant() + "/m-1").call(Verb.GET, "http", Key.of(key), Map.of());
    }

    private static long logged(String words) {
        return LOG.stream().filter(message -> message.contains(words)).count();
    }

    @Test
    void aPrincipalWithoutANameIsRefused() throws Exception {
        assertEquals(List.of(400, 400, 0), twice("/shop/charges?object", "object"));
        assertEquals(1, logged("identity hash"));
    }

    @Test
    void soIsTheTextOfAPrincipal() throws Exception {
        assertEquals(List.of(400, 400, 0), twice("/shop/charges?record", "record"));
    }

    @Test
    void aDeniedAsyncDispatchLeavesDoubt() throws Exception {
        assertEquals(List.of(401, 409, 1), twice("/shop/async", "name"));
        assertTrue(record("/shop/async").text("release_reason").orElseThrow().contains("outside the filter"));
    }

    @Test
    void aPermittedOneIsReplayed() throws Exception {
        assertEquals(List.of(201, 201, 1), twice("/shop/permitted", "name"));
    }

    @Test
    void aForwardIsSentAndStored() throws Exception {
        assertEquals(List.of(200, 200, 1), twice("/shop/forward?receipt", "name"));
        assertEquals("receipt", post("/shop/forward?receipt", "name").body());
    }

    @Test
    void aDeniedForwardDoesNotRelease() throws Exception {
        assertEquals(List.of(403, 403, 1), twice("/shop/forward?secret", "name"));
    }

    @Test
    void aFailureAfterTheResponseIsNoSuccess() throws Exception {
        assertEquals(List.of(500, 409, 1), twice("/shop/intercepted", "name"));
    }

    @Test
    void aPathWithoutAControllerReleasesUnlessOneHasForwardedToIt() throws Exception {
        assertEquals(404, post("/shop/missing", "name").statusCode());
        assertEquals("open", record("/shop/missing").text("state").orElseThrow());
        assertEquals(List.of(404, 404, 1), twice("/shop/forward?missing", "name"));
    }
}
