package hapax.spring;

import hapax.HapaxClient;
import java.util.ArrayList;
import java.util.List;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnExpression;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The health indicator {@code hapax}, which is up while a node is ready. Boot 4 has moved its types. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnExpression("${management.health.hapax.enabled:${management.health.defaults.enabled:true}}")
class HealthConfiguration {
    private static final long PROBE_TIMEOUT_MS = 3000;

    private static List<String> obstacles(List<HapaxClient> clients) {
        var obstacles = new ArrayList<String>();
        try {
            for (HapaxClient client : clients) {
                obstacles.addAll(client.core().cluster().obstacles(PROBE_TIMEOUT_MS));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            obstacles.add("the check was interrupted");
        }
        return obstacles;
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
    static class Boot3 {
        @Bean
        @ConditionalOnMissingBean(name = "hapaxHealthIndicator")
        org.springframework.boot.actuate.health.HealthIndicator hapaxHealthIndicator(List<HapaxClient> clients) {
            return () -> {
                List<String> obstacles = obstacles(clients);
                var health = org.springframework.boot.actuate.health.Health.up();
                return (obstacles.isEmpty() ? health : health.down().withDetail("nodes", obstacles)).build();
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
    static class Boot4 {
        @Bean
        @ConditionalOnMissingBean(name = "hapaxHealthIndicator")
        org.springframework.boot.health.contributor.HealthIndicator hapaxHealthIndicator(List<HapaxClient> clients) {
            return () -> {
                List<String> obstacles = obstacles(clients);
                var health = org.springframework.boot.health.contributor.Health.up();
                return (obstacles.isEmpty() ? health : health.down().withDetail("nodes", obstacles)).build();
            };
        }
    }
}
