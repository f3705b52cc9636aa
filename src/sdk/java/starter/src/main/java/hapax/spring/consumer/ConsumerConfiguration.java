package hapax.spring.consumer;

import hapax.spring.ParkedMessages;
import org.springframework.amqp.rabbit.connection.ConnectionFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.core.ConsumerFactory;

/** Guards the listeners of Kafka and RabbitMQ that use Hapax. */
@Configuration(proxyBeanMethods = false)
public class ConsumerConfiguration {
    @Bean
    UnguardedListeners hapaxUnguardedListeners(ConfigurableListableBeanFactory beans, ObjectProvider<Containers> guards) {
        return new UnguardedListeners(beans, guards.stream().toList());
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.kafka.config.KafkaListenerContainerFactory")
    static class WithKafka {
        @Bean
        static KafkaContainers hapaxKafkaContainers(ConfigurableListableBeanFactory beans) {
            return new KafkaContainers(beans);
        }

        @Bean
        ParkedMessages kafkaParkedMessages(KafkaContainers containers, ObjectProvider<ConsumerFactory<?, ?>> consumers) {
            return (topic, from) -> containers.parkingOf(topic)
                    .orElseGet(() -> new KafkaParking(consumers.getObject().getConfigurationProperties(), containers.groups))
                    .resend(topic, from);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.amqp.rabbit.listener.RabbitListenerContainerFactory")
    static class WithRabbit {
        @Bean
        static RabbitContainers hapaxRabbitContainers(ConfigurableListableBeanFactory beans) {
            return new RabbitContainers(beans);
        }

        @Bean
        ParkedMessages rabbitParkedMessages(RabbitContainers containers, ObjectProvider<ConnectionFactory> connections) {
            return (queue, from) -> containers.parkingOf(queue)
                    .orElseGet(() -> new RabbitParking(connections.getObject())).resend(queue, from);
        }
    }
}
