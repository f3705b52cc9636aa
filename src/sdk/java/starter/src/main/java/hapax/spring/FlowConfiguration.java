package hapax.spring;

import hapax.Database;
import hapax.Flow;
import hapax.internal.spring.SpringDatabase;
import javax.sql.DataSource;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.transaction.PlatformTransactionManager;

/** Finishes the flows that are beans, and gives their transactions to the application's manager. */
@Configuration(proxyBeanMethods = false)
class FlowConfiguration {
    @Bean
    WorkerLifecycle hapaxWorker(ObjectProvider<Flow<?, ?>> flows) {
        return new WorkerLifecycle(flows);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.jdbc.datasource.DataSourceUtils")
    static class WithJdbc {
        /** It finds its beans when it is used, so an application without them starts. */
        @Bean
        @ConditionalOnMissingBean
        Database hapaxDatabase(ObjectProvider<PlatformTransactionManager> managers, ObjectProvider<DataSource> sources) {
            return () -> new SpringDatabase(managers.getObject(), sources.getObject()).begin();
        }
    }
}
