package hapax.spring;

import hapax.ClientBuilder;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The properties below {@code hapax}. One that is null has the default of {@link ClientBuilder}.
 *
 * @param sslBundle the name of one of Spring's SSL bundles
 * @param stopTimeout how long the application's stop waits for running work
 */
@ConfigurationProperties("hapax")
public record HapaxProperties(List<String> nodes, String tenant, String securityDir, String sslBundle, boolean open,
        @DefaultValue("10s") Duration timeout, @DefaultValue("30s") Duration stopTimeout,
        @DefaultValue Http http, @DefaultValue Consumers consumers) {
    /**
     * Requests of Spring MVC.
     *
     * @param paths those to protect, such as {@code /charges/{id}}
     * @param oneCaller whether all clients share their keys; otherwise each authenticated user has their own
     */
    public record Http(@DefaultValue List<String> paths, boolean oneCaller) {}

    /**
     * Listeners of Kafka and RabbitMQ.
     *
     * @param retryFor how long a message whose work fails is tried before it is parked
     * @param keepOrder whether a message whose key is in doubt waits for the verdict, and all after it too
     * @param startedAt when these listeners first ran, if they began on an old backlog: no message can have run before that
     */
    public record Consumers(@DefaultValue("5m") Duration retryFor, boolean keepOrder, Instant startedAt) {}
}
