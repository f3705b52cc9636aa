package hapax.faulty;

import hapax.Reply;
import hapax.internal.Json;
import hapax.servlet.IdempotencyFilter;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Map;

/** One request of a faulty shop, which {@code src/sdk/README.md} describes. Both shops are built with this folder. */
record Order(String name) {
    /** An exception that the application's error handler turns into a status. */
    static final class Refused extends RuntimeException {
        private static final long serialVersionUID = 1;

        final int status;

        Refused(int status) {
            this.status = status;
        }
    }

    /** The handler is to return this status. The filter never sees this exception. */
    static final class Returned extends RuntimeException {
        private static final long serialVersionUID = 1;

        final int status;

        Returned(int status) {
            this.status = status;
        }
    }

    static Order of(HttpServletRequest request) {
        return new Order(request.getHeader("X-Order"));
    }

    static IdempotencyFilter filter() {
        return IdempotencyFilter.builder().oneCaller().build();
    }

    /** Obeys the script. Returns whether to break a constraint. */
    boolean at(String place) {
        return at(place, 0);
    }

    boolean at(String place, int timeoutMs) {
        Reply instruction = call("SCRIPT", "/at", Map.of("order", name, "place", place), timeoutMs);
        instruction.number("status").map(Long::intValue).ifPresent(status -> {
            throw instruction.flag("raise") ? new Refused(status) : new Returned(status);
        });
        if (instruction.flag("raise")) {
            throw new IllegalStateException("as the script says");
        }
        return instruction.flag("violate");
    }

    void charge() {
        call("BANK", "/charges", Map.of("order", name), 0);
    }

    /** A GET if {@code body} is null. A timeout of 0 is none. */
    static Reply call(String server, String path, Map<String, ?> body, int timeoutMs) {
        try {
            var connection = (HttpURLConnection) URI.create(System.getenv(server) + path).toURL().openConnection();
            connection.setReadTimeout(timeoutMs);
            connection.setRequestProperty("Connection", "close"); // A POST on a kept connection would be repeated if it broke.
            if (body != null) {
                connection.setDoOutput(true);
                connection.setRequestProperty("Content-Type", "application/json");
                connection.getOutputStream().write(Json.write(body).getBytes(StandardCharsets.UTF_8));
            }
            try (var in = connection.getInputStream()) {
                return new Reply(Json.object(Json.parse(new String(in.readAllBytes(), StandardCharsets.UTF_8))));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
