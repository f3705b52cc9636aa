package hapax;

import static java.util.Objects.requireNonNull;

import hapax.internal.Check;
import hapax.internal.Cluster;
import hapax.internal.Core;
import hapax.internal.Marks;
import hapax.internal.Obligations;
import java.net.http.HttpClient;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** The options of a {@link HapaxClient}. An invalid one is an {@link IllegalArgumentException}. */
public final class ClientBuilder {
    private List<String> nodes = List.of(environment("HAPAX_NODES").orElse("http://127.0.0.1:7431").split(","));
    private String tenant = environment("HAPAX_TENANT").orElse("default");
    private Path security = environment("HAPAX_SECURITY_DIR").map(Path::of).orElse(null);
    private boolean isOpen;
    private long timeoutMs = 10_000;
    private Codec codec = Codec.standard();
    private Supplier<String> traceparent = () -> null;
    private Supplier<HttpClient> httpClient;

    ClientBuilder() {}

    /** The HTTP addresses of all nodes. Default: {@code HAPAX_NODES}, or {@code http://127.0.0.1:7431}. */
    public ClientBuilder nodes(String... addresses) {
        nodes = List.of(addresses);
        return this;
    }

    /** The owner of the keys. Default: {@code HAPAX_TENANT}, or {@code default}. */
    public ClientBuilder tenant(String name) {
        tenant = Check.tenant(name);
        return this;
    }

    /** The directory with {@code ca.crt} and a certificate or token, or null for none. Default: {@code HAPAX_SECURITY_DIR}. */
    public ClientBuilder security(Path directory) {
        security = directory;
        return this;
    }

    /** Allows plain HTTP to other machines. */
    public ClientBuilder open(boolean allowed) {
        isOpen = allowed;
        return this;
    }

    /** The time for one call, not counting the wait for another caller. Default: 10 seconds. */
    public ClientBuilder timeout(Duration timeout) {
        timeoutMs = Check.millis("timeout", timeout);
        Check.that(timeoutMs > 0, "timeout is less than a millisecond");
        return this;
    }

    /** Default: {@link Codec#standard}. */
    public ClientBuilder codec(Codec other) {
        codec = requireNonNull(other, "codec");
        return this;
    }

    /** Supplies the W3C {@code traceparent} of the current span, or null. It is called in the caller's thread. */
    public ClientBuilder traceparent(Supplier<String> source) {
        traceparent = requireNonNull(source, "traceparent");
        return this;
    }

    /** Sends the calls through this client, which then decides about TLS and proxies: a security directory only adds its token. */
    public ClientBuilder httpClient(HttpClient client) {
        requireNonNull(client, "httpClient");
        return httpClient(() -> client);
    }

    /** The same, for a client that is replaced when its certificates are. The source is asked for each call. */
    public ClientBuilder httpClient(Supplier<HttpClient> source) {
        Check.that(source.get().followRedirects() == HttpClient.Redirect.NEVER, "httpClient must not follow redirects");
        httpClient = source;
        return this;
    }

    /** Reads the security directory, but connects to no node. */
    public HapaxClient build() {
        var cluster = new Cluster(nodes, security, isOpen, httpClient);
        return new HapaxClient(new Core(cluster, new Obligations(), new Marks(), codec, traceparent, timeoutMs), tenant);
    }

    private static Optional<String> environment(String name) {
        return Optional.ofNullable(System.getenv(name)).filter(value -> !value.isEmpty());
    }
}
