package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.fail;

import hapax.ClientBuilder;
import hapax.HapaxClient;
import hapax.HapaxException;
import hapax.Key;
import hapax.Reply;
import hapax.Verb;
import hapax.harness.Environment;
import hapax.harness.Relay;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;

/** A client behind a relay, and one of the same tenant that calls the node itself. */
abstract class BehindRelay {
    final HapaxClient direct = Environment.client().build();
    HapaxClient client;
    Relay relay;

    void start(Relay.Handler handler) throws IOException {
        client = builder(handler).build();
    }

    ClientBuilder builder(Relay.Handler handler) throws IOException {
        relay = new Relay(handler);
        return Environment.client().tenant(direct.tenant()).nodes(relay.url());
    }

    @AfterEach
    void stop() {
        relay.close();
    }

    Reply get(String key) {
        return direct.call(Verb.GET, "op", Key.of(key), Map.of());
    }

    String state() {
        return get("k").text("state").orElseThrow();
    }

    /** Checks that the work runs once, and under the mark. */
    void executeMarked(HapaxClient caller, String key) {
        var marks = new ArrayList<Boolean>();
        caller.once("op", key, 1, Boolean.class).execute(execution -> marks.add(get(key).flag("marked")));
        assertEquals(List.of(true), marks);
    }

    /** Returns the reply of a call whose work must not run. */
    String executeNothing() {
        return assertThrows(HapaxException.class, () -> client.once("op", "k", 1, Long.class).execute(it -> fail())).reply().name();
    }
}
