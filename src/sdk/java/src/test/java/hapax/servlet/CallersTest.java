package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.harness.Logs;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

class CallersTest extends InTomcat {
    private static class Merchant {}

    private record Claims(Object merchant) {}

    private static final class Entity {
        @Override
        public boolean equals(Object other) {
            return other == this;
        }

        @Override
        public int hashCode() {
            return getClass().hashCode();
        }
    }

    private final AtomicReference<Object> caller = new AtomicReference<>();

    private void assertStatus(int status, Object... callers) throws Exception {
        options.caller(request -> caller.get().toString());
        serve((request, response) -> response.setStatus(201));
        for (Object next : callers) {
            caller.set(next);
            assertEquals(status, post("/").statusCode(), next.toString());
        }
    }

    @Test
    void anIdentityHashIsRefused() throws Exception {
        try (var logs = new Logs()) {
            assertStatus(400, new Merchant(), new Claims(new Merchant()), List.of(new Object()), new byte[1], new String[1],
                    (Runnable) () -> {}, new Entity(), "com.shop.Merchant@751c2b95");
            assertEquals(1, logs.count("identity hash"));
        }
    }

    @Test
    void anAddressIsNoHash() throws Exception {
        try (var logs = new Logs()) {
            assertStatus(201, "bob@cafe.com", "Bob.Smith@1a2b3c.de", "admin@db1", "Ann@facade", "user@12345678", "CN=a,O=b");
            assertEquals(0, logs.count("caller"));
        }
    }

    @Test
    void theTextOfARecordGetsOneWarning() throws Exception {
        try (var logs = new Logs()) {
            assertStatus(201, new Claims("m-1"), new Claims("m-2"));
            assertEquals(1, logs.count("toString()"));
        }
    }
}
