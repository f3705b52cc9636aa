package hapax.spring.web;

import hapax.HapaxClient;
import hapax.internal.Progress;
import hapax.servlet.FilterBuilder;
import hapax.servlet.IdempotencyFilter;
import hapax.spring.HapaxProperties;
import hapax.spring.IdempotencyFilterCustomizer;
import hapax.spring.transaction.Watch;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.util.stream.Stream;
import org.springframework.aop.framework.Advised;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.ConfigurationCondition;
import org.springframework.context.annotation.Role;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotatedTypeMetadata;
import org.springframework.web.servlet.handler.MappedInterceptor;

/** Protects the paths of Spring MVC that the application chooses. Without one, it adds nothing. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
@ConditionalOnClass(name = "org.springframework.web.servlet.DispatcherServlet")
@Conditional(WebConfiguration.IsChosen.class)
public class WebConfiguration {
    /** It is the last filter, and so after Spring Security. */
    @Bean
    FilterRegistrationBean<Filter> hapaxFilter(HapaxClient client, HapaxProperties properties,
            ObjectProvider<IdempotencyFilterCustomizer> customizers) {
        FilterBuilder builder = IdempotencyFilter.builder().client(client).strict(true)
                .caller(HttpServletRequest::getRemoteUser).callerMustBeId(true).ignoreFields("_csrf");
        if (properties.http().oneCaller()) {
            builder.oneCaller();
        }
        customizers.orderedStream().forEach(customizer -> customizer.customize(builder));
        properties.http().paths().forEach(path -> builder.route(path, route -> {}));
        IdempotencyFilter filter = builder.exempt("/{*rest}").build();

        var registration = new FilterRegistrationBean<Filter>(
                (request, response, chain) -> filter.doFilter(request, response, (in, out) -> watch(in, out, chain)));
        registration.setDispatcherTypes(DispatcherType.REQUEST, DispatcherType.ASYNC);
        return registration;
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

    private static void watch(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        if (!(request.getAttribute(Progress.ATTRIBUTE) instanceof Progress progress)) {
            chain.doFilter(request, response);
            return;
        }

        var watch = new Watch();
        watch.open();
        try {
            chain.doFilter(request, response);
        } finally {
            watch.close();
            progress.transactions(watch.mayHaveCommitted(null), watch.lacksCommit());
        }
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
