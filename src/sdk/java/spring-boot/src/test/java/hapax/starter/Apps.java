package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.Key;
import hapax.Verb;
import hapax.spring.HapaxAutoConfiguration;
import hapax.testing.TestNode;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.logging.Logger;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.core.NestedExceptionUtils;

/** Starts the applications of the starter's tests, each with a tenant of its own on one node. */
final class Apps {
    static final TestNode NODE = TestNode.start();
    static final Map<String, Integer> RUNS = new ConcurrentHashMap<>();

    private static final Logger LOGGER = Logger.getLogger("hapax");
    private static final List<String> LOG = new CopyOnWriteArrayList<>();

    private Apps() {}

    static SpringApplicationBuilder of(Class<?>... sources) {
        LOGGER.setFilter(entry -> LOG.add(entry.getMessage()));
        return new SpringApplicationBuilder(sources).web(WebApplicationType.NONE).bannerMode(Banner.Mode.OFF).properties(
                "hapax.nodes=" + NODE.url(), "hapax.tenant=test-" + UUID.randomUUID(), "server.address=127.0.0.1", "server.port=0",
                "spring.datasource.url=${POSTGRESQL}", "management.health.rabbit.enabled=false", "logging.level.root=warn");
    }

    /** With no other auto-configuration than the starter. */
    static SpringApplicationBuilder bare(Class<?>... sources) {
        return of(sources).sources(OnlyStarter.class);
    }

    @ImportAutoConfiguration({AopAutoConfiguration.class, HapaxAutoConfiguration.class})
    static class OnlyStarter {}

    @EnableAutoConfiguration
    static class All {}

    static int run(String key) {
        return RUNS.merge(key, 1, Integer::sum);
    }

    static int runs(String key) {
        return RUNS.getOrDefault(key, 0);
    }

    static long logged(String words) {
        return LOG.stream().filter(message -> message.contains(words)).count();
    }

    static String state(ApplicationContext context, String key) {
        return context.getBean(HapaxClient.class).call(Verb.GET, "op", Key.of(key), Map.of()).text("state").orElseThrow();
    }

    static void assertDoesNotStart(String remedy, SpringApplicationBuilder app) {
        String why = NestedExceptionUtils.getMostSpecificCause(assertThrows(RuntimeException.class, app::run)).getMessage();
        assertTrue(why.contains(remedy), why);
    }

    /** The test's timeout bounds it. */
    static void until(BooleanSupplier holds) throws InterruptedException {
        while (!holds.getAsBoolean()) {
            Thread.sleep(20);
        }
    }
}
