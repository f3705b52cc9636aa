package hapax.flows;

import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.Flow;
import hapax.FlowBuilder;
import hapax.HapaxClient;
import hapax.Key;
import hapax.Reply;
import hapax.Row;
import hapax.Verb;
import hapax.harness.Environment;
import hapax.internal.Lease;
import hapax.internal.Probe;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;

/** For tests of the flow {@code pay}, whose argument is its key. */
abstract class WithFlows {
    static final Duration HOUR = Duration.ofHours(1);
    static final Executor THREADS = Thread.ofPlatform().daemon()::start;

    final HapaxClient client = Environment.client().build();
    final List<String> effects = new CopyOnWriteArrayList<>();
    private final AtomicBoolean hasFailed = new AtomicBoolean();

    /** Holds the first attempt that reaches a place, until the test wakes it. */
    static final class Freezer implements Probe {
        final CompletableFuture<Lease> frozen = new CompletableFuture<>();
        final CompletableFuture<Void> woken = new CompletableFuture<>();
        private final String place;
        private volatile Lease lease;

        Freezer(String place) {
            this.place = place;
        }

        @Override
        public void granted(Lease granted, Map<String, Object> claim) {
            lease = granted;
        }

        @Override
        public void reach(String reached) {
            if (reached.equals(place) && frozen.complete(lease)) {
                woken.join();
            }
        }
    }

    @AfterEach
    void noClaimIsLeft() {
        assertTrue(client.close(Duration.ofSeconds(20)));
    }

    FlowBuilder<String, Object> builder() {
        return client.flow("pay", String.class, Object.class).key(key -> key).options((_, once) -> once.waitUpTo(Duration.ZERO));
    }

    Flow<String, Object> flow(Flow.Body<String, Object> body) {
        return builder().define(body);
    }

    void failOnce() {
        if (!hasFailed.getAndSet(true)) {
            throw new IllegalStateException("a secret");
        }
    }

    /** The row that the listing has for this key. */
    Row row(String key) {
        return client.records(Map.of("operation", "pay")).filter(row -> row.key().equals(Key.of(key))).findAny().orElseThrow();
    }

    Reply get(String key) {
        return client.call(Verb.GET, "pay", Key.of(key), Map.of());
    }

    boolean isBlocked(String key) {
        return get(key).object("flow").filter(flow -> flow.flag("blocked")).isPresent();
    }

    /** Waits until no attempt holds the key, and returns its state. */
    String settled(String key) {
        return client.call(Verb.GET, "pay", Key.of(key), Map.of("wait_ms", 30_000)).text("state").orElseThrow();
    }

    /** Ends the claim as a lapse would, without its holder's knowledge. */
    void lapse(Lease lease) {
        client.call(Verb.RELEASE, "pay", lease.key(), Map.of("token", lease.token()));
    }
}
