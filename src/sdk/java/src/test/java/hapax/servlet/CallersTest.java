package hapax.servlet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.harness.Logs;
import java.util.Base64;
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
    void soIsTheTextOfARecord() throws Exception {
        assertStatus(400, new Claims("m-1"));
    }

    private static String jwt(String claims) {
        return "eyJhbGciOiJub25lIn0." + Base64.getUrlEncoder().withoutPadding().encodeToString(claims.getBytes(UTF_8)) + ".c2ln";
    }

    @Test
    void soIsAJwtThatExpires() throws Exception {
        String token = jwt("{\"sub\":\"m-1\",\"exp\":1900000000}");
        try (var logs = new Logs()) {
            assertStatus(400, token, "Bearer " + token, "theme=dark; session=" + token);
            assertEquals(List.of(1L, 0L), List.of(logs.count("return the id of the client"), logs.count(token)));
        }
    }

    @Test
    void aTokenThatStaysIsAnId() throws Exception {
        assertStatus(201, "Bearer " + jwt("{\"sub\":\"m-1\"}"), "shop.example.com", "a..b");
    }

    @Test
    void theHashOfACredentialIsNotLogged() throws Exception {
        options.caller(request -> "Basic bTE6c2VjcmV0");
        serve((request, response) -> response.setStatus(500));
        try (var logs = new Logs()) {
            post("/");
            assertEquals(1, logs.count(client.tenant() + "/~hash"));
        }
    }

    @Test
    void anAddressIsNoHash() throws Exception {
        try (var logs = new Logs()) {
            assertStatus(201, "bob@cafe.com", "Bob.Smith@1a2b3c.de", "admin@db1", "Ann@facade", "user@12345678", "CN=a,O=b");
            assertEquals(0, logs.count("caller"));
        }
    }
}
