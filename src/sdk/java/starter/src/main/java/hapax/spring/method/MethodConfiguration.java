package hapax.spring.method;

import hapax.spring.Idempotent;
import hapax.spring.transaction.TransactionEvents;
import hapax.spring.transaction.TransactionalCalls;
import org.springframework.aop.config.AopConfigUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.ImportBeanDefinitionRegistrar;
import org.springframework.context.annotation.Role;
import org.springframework.core.type.AnnotationMetadata;

/** Protects the methods with {@link Idempotent}. */
@Configuration(proxyBeanMethods = false)
@Import(MethodConfiguration.Proxies.class)
public class MethodConfiguration {
    /** As an advisor, it is in the proxy before listeners and schedulers take hold of a bean. */
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static IdempotentAdvisor hapaxAdvisor(ConfigurableListableBeanFactory beans) {
        return new IdempotentAdvisor(beans);
    }

    @Bean
    static AdviceOrder hapaxAdviceOrder(IdempotentAdvisor advisor) {
        return new AdviceOrder(advisor);
    }

    @Bean
    static SmartInitializingSingleton hapaxMethodCheck(IdempotentAdvisor advisor, AdviceOrder order) {
        return () -> advisor.checkBeans(order);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.transaction.TransactionExecutionListener")
    static class WithTransactions {
        @Bean
        static TransactionEvents hapaxTransactionEvents() {
            return new TransactionEvents();
        }

        @Bean
        static TransactionalCalls hapaxTransactionalCalls() {
            return new TransactionalCalls();
        }
    }

    /** For an application that has switched off Boot's own proxies. */
    static class Proxies implements ImportBeanDefinitionRegistrar {
        @Override
        public void registerBeanDefinitions(AnnotationMetadata metadata, BeanDefinitionRegistry registry) {
            AopConfigUtils.registerAutoProxyCreatorIfNecessary(registry);
        }
    }
}
