package hapax.spring;

import hapax.ClientBuilder;
import hapax.HapaxClient;
import hapax.internal.Check;
import hapax.spring.consumer.ConsumerConfiguration;
import hapax.spring.method.MethodConfiguration;
import hapax.spring.web.WebConfiguration;
import java.net.http.HttpClient;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLParameters;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.util.StringUtils;

/** Provides a client, and protects what the application chooses. */
@AutoConfiguration
@EnableConfigurationProperties(HapaxProperties.class)
@Import({MethodConfiguration.class, WebConfiguration.class, ConsumerConfiguration.class, HealthConfiguration.class,
        FlowConfiguration.class})
public class HapaxAutoConfiguration {
    @Bean(destroyMethod = "")
    @ConditionalOnMissingBean
    HapaxClient hapaxClient(HapaxProperties properties, ObjectProvider<SslBundles> bundles, BeanFactory beans) {
        ClientBuilder client = HapaxClient.builder().open(properties.open()).timeout(properties.timeout()).codec(Codecs.of(beans));
        Optional.ofNullable(properties.nodes()).ifPresent(nodes -> client.nodes(nodes.toArray(String[]::new)));
        Optional.ofNullable(properties.tenant()).filter(StringUtils::hasText).ifPresent(client::tenant);
        Optional.ofNullable(properties.securityDir()).filter(StringUtils::hasText).map(Path::of).ifPresent(client::security);

        if (StringUtils.hasText(properties.sslBundle())) {
            Check.that(properties.nodes() != null && properties.nodes().stream().allMatch(it -> it.startsWith("https://")),
                    "hapax.nodes must begin with https, since hapax.ssl-bundle is set");
            var current = new AtomicReference<>(httpClient(bundles.getObject().getBundle(properties.sslBundle())));
            bundles.getObject().addBundleUpdateHandler(properties.sslBundle(), bundle -> current.set(httpClient(bundle)));
            client.httpClient(current::get);
        }
        return client.build();
    }

    @Bean
    GracefulStop hapaxGracefulStop(List<HapaxClient> clients, HapaxProperties properties) {
        return new GracefulStop(clients, properties.stopTimeout());
    }

    private static HttpClient httpClient(SslBundle bundle) {
        var parameters = new SSLParameters(bundle.getOptions().getCiphers(), bundle.getOptions().getEnabledProtocols());
        return HttpClient.newBuilder().sslContext(bundle.createSslContext()).sslParameters(parameters)
                .proxy(HttpClient.Builder.NO_PROXY).build();
    }
}
