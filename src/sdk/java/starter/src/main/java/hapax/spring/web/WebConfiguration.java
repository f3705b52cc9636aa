package hapax.spring.web;

import hapax.HapaxClient;
import hapax.servlet.FilterBuilder;
import hapax.servlet.IdempotencyFilter;
import hapax.spring.HapaxProperties;
import hapax.spring.IdempotencyFilterCustomizer;
import jakarta.servlet.http.HttpServletRequest;
import java.util.stream.Stream;
import org.springframework.aop.framework.Advised;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.ConfigurationCondition;
import org.springframework.context.annotation.Role;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotatedTypeMetadata;
import org.springframework.web.servlet.handler.MappedInterceptor;

/** Protects the chosen paths of Spring MVC, and any other request that brings a key. Without a chosen path, it adds nothing. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
@ConditionalOnClass(name = "org.springframework.web.servlet.DispatcherServlet")
@Conditional(WebConfiguration.IsChosen.class)
public class WebConfiguration {
    /** As a bean without a registration or an order, it comes after all of the application's filters. */
    @Bean
    WatchingFilter hapaxFilter(HapaxClient client, HapaxProperties properties, Environment environment,
            ObjectProvider<IdempotencyFilterCustomizer> customizers) {
        FilterBuilder builder = IdempotencyFilter.builder().client(client)
                .caller(HttpServletRequest::getRemoteUser).ignoreFields("_csrf");
        if (properties.http().oneCaller()) {
            builder.oneCaller();
        }
        customizers.orderedStream().forEach(customizer -> customizer.customize(builder));

        String servlet = environment.getProperty("spring.mvc.servlet.path", "").replaceFirst("/$", "");
        for (String path : properties.http().paths()) {
            builder.route(path.startsWith(servlet + "/") ? path : servlet + path, route -> {});
        }
        return new WatchingFilter(builder.buildForRoutes());
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static ControllerAdvisor hapaxControllerAdvisor(Environment environment) {
        return new ControllerAdvisor(Stream.of("spring.aop.auto", "spring.aop.proxy-target-class")
                .allMatch(name -> environment.getProperty(name, Boolean.class, true)));
    }

    /** It has no order, and so runs after those that add validation. */
    @Bean
    static BeanPostProcessor hapaxControllerAdviceOrder(ControllerAdvisor advisor) {
        return new BeanPostProcessor() {
            @Override
            public Object postProcessAfterInitialization(Object bean, String name) {
                if (bean instanceof Advised proxy && proxy.removeAdvisor(advisor)) {
                    proxy.addAdvisor(advisor);
                }
                return bean;
            }
        };
    }

    @Bean
    Dispatches hapaxDispatches(ControllerAdvisor advisor) {
        return new Dispatches(advisor);
    }

    @Bean
    MappedInterceptor hapaxInterceptor(Dispatches dispatches) {
        return new MappedInterceptor(null, dispatches);
    }

    static class IsChosen implements ConfigurationCondition {
        @Override
        public ConfigurationPhase getConfigurationPhase() {
            return ConfigurationPhase.REGISTER_BEAN;
        }

        @Override
        public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
            return Binder.get(context.getEnvironment()).bind("hapax.http.paths", String[].class).isBound()
                    || context.getBeanFactory().getBeanNamesForType(IdempotencyFilterCustomizer.class, true, false).length > 0;
        }
    }
}
