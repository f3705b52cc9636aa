package hapax.internal;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;

/** Single HTTP exchanges, with the credentials that the security directory has now. */
final class Transport {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(2);
    private static final long RELOAD_INTERVAL_MS = 1000;
    /** A node repeats it, and a proxy's own answers lack it. */
    private static final String CALL_HEADER = "Hapax-Call";

    private record Connections(HttpClient http, Credentials credentials) {}

    private final Path security;
    private final Supplier<HttpClient> lent;
    private final AtomicLong loadedAt = new AtomicLong(Clock.now());
    private final Ranks ranks = new Ranks();
    private volatile Connections current;

    /** Both may be null. */
    Transport(Path security, Supplier<HttpClient> lent) {
        this.lent = lent;
        this.security = security;
        if (security == null) {
            current = new Connections(lent == null ? http().build() : null, null);
        } else {
            load();
        }
    }

    boolean isLent() {
        return lent != null;
    }

    HttpResponse<String> send(URI node, Call call, long timeoutMs) throws IOException, InterruptedException {
        reloadIfDue();
        Connections connections = current;
        var request = HttpRequest.newBuilder(URI.create(node + call.path())).timeout(Duration.ofMillis(timeoutMs));
        String name = Long.toHexString(ThreadLocalRandom.current().nextLong());
        request.header(CALL_HEADER, name);
        if (call.body() != null) {
            request.header("Content-Type", "application/json").POST(BodyPublishers.ofByteArray(call.body()));
        }
        if (call.traceparent() != null) {
            request.header("traceparent", call.traceparent());
        }
        if (ranks.header() instanceof String seen) {
            request.header(Ranks.HEADER, seen);
        }
        if (security != null && !connections.credentials.token().isEmpty()) {
            request.header("Authorization", "Bearer " + connections.credentials.token());
        }
        long until = Clock.now() + timeoutMs;
        HttpClient http = lent == null ? connections.http : lent.get();
        return http.send(request.version(HttpClient.Version.HTTP_1_1).build(), head -> {
            if (!head.headers().firstValue(CALL_HEADER).orElse(name).equals(name)) {
                return new RefusedBody("it gave the answer to another call: check the proxy before the node");
            }
            head.headers().firstValue(Ranks.HEADER).ifPresent(ranks::note);
            return new TimedBody(until);
        });
    }

    private void reloadIfDue() {
        long last = loadedAt.get();
        if (security != null && Clock.now() - last >= RELOAD_INTERVAL_MS && loadedAt.compareAndSet(last, Clock.now())) {
            try {
                load();
            } catch (IllegalArgumentException e) {
                Log.warning(e.getMessage() + "; the earlier credentials stay in use");
            }
        }
    }

    private void load() {
        try {
            Credentials credentials = Credentials.read(security);
            if (current == null || !credentials.equals(current.credentials)) {
                current = new Connections(http().sslContext(credentials.context()).build(), credentials);
            }
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw new IllegalArgumentException("cannot use the security directory " + security + ": " + e.getMessage(), e);
        }
    }

    private static HttpClient.Builder http() {
        // With HTTP/2, waiting claims would use up the streams of the one connection, and renewals would fail.
        return HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY)
                .connectTimeout(CONNECT_TIMEOUT);
    }
}
