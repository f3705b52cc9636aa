package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.HapaxClient;
import hapax.spring.Idempotent;
import hapax.spring.ParksMessages;
import java.lang.reflect.Proxy;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.KafkaListenerContainerFactory;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.annotation.EnableScheduling;

/** A listener that may lose messages does not start. No container runs here, so it needs no broker. */
@Timeout(120)
class ListenerStartTest {
    static class OfKafka {
        @KafkaListener(topics = "payments")
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key) {}
    }

    static class OfRabbit {
        @RabbitListener(queues = "payments")
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key) {}
    }

    static class OfBatches {
        @KafkaListener(topics = "payments", batch = "true")
        @Idempotent(operation = "op", key = "#keys[0]")
        public void pay(List<String> keys) {}
    }

    static class OwnHandler {
        @Bean
        DefaultErrorHandler handler() {
            return new DefaultErrorHandler();
        }

        @KafkaListener(topics = "audit")
        public void unrelated(String text) {}
    }

    @EnableScheduling
    static class WithRetryTopics {
        @RetryableTopic(autoCreateTopics = "false")
        @KafkaListener(topics = "payments")
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key) {}
    }

    @EnableAsync
    static class InAnotherThread {
        @Autowired
        HapaxClient client;

        @Async
        @KafkaListener(topics = "payments")
        public void pay(String key) {}
    }

    /** Of a kind that the starter does not know, as that of a share group is. */
    static class OtherFactory {
        @Bean
        KafkaListenerContainerFactory<?> other(ConsumerFactory<Object, Object> consumers) {
            var inner = new ConcurrentKafkaListenerContainerFactory<Object, Object>();
            inner.setConsumerFactory(consumers);
            inner.setAutoStartup(false);
            return (KafkaListenerContainerFactory<?>) Proxy.newProxyInstance(getClass().getClassLoader(),
                    new Class<?>[] {KafkaListenerContainerFactory.class},
                    (proxy, method, arguments) -> method.invoke(inner, arguments));
        }
    }

    static class UnrelatedInAnother {
        @KafkaListener(topics = "audit", containerFactory = "other")
        public void unrelated(String text) {}
    }

    static class AlsoInAnother {
        @KafkaListener(topics = "payments")
        @KafkaListener(topics = "refunds", containerFactory = "other")
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key) {}
    }

    static class CallsInAnother {
        @Autowired
        HapaxClient client;

        @KafkaListener(topics = "payments", containerFactory = "other")
        public void pay(String key) {}
    }

    @ParksMessages
    static class Declared extends OfKafka {}

    private static SpringApplicationBuilder app(Class<?>... listeners) {
        return Apps.of(listeners).sources(Apps.All.class).properties("spring.kafka.consumer.group-id=shop",
                "spring.kafka.listener.auto-startup=false", "spring.rabbitmq.listener.simple.auto-startup=false");
    }

    @Test
    void anErrorHandlerOfItsOwnIsRefused() {
        Apps.assertDoesNotStart("@ParksMessages", app(OfKafka.class, OwnHandler.class));
        Apps.assertDoesNotStart("@ParksMessages", app(WithRetryTopics.class));
        Apps.assertDoesNotStart("@ParksMessages",
                app(OfRabbit.class).properties("spring.rabbitmq.listener.simple.retry.enabled=true"));
    }

    @Test
    void unlessItsListenersDeclareThatItParksOrDoNotUseHapax() {
        try (var context = app(Declared.class, OwnHandler.class).run()) {
            assertEquals(2, context.getBean(KafkaListenerEndpointRegistry.class).getListenerContainers().size());
        }
    }

    @Test
    void soIsAListenerInAContainerThatCannotBeGuarded() {
        Apps.assertDoesNotStart("AlsoInAnother.pay", app(OtherFactory.class, AlsoInAnother.class));
        Apps.assertDoesNotStart("share group", app(OtherFactory.class, CallsInAnother.class));
        try (var context = app(OtherFactory.class, UnrelatedInAnother.class, OfKafka.class).run()) {
            assertEquals(2, context.getBean(KafkaListenerEndpointRegistry.class).getListenerContainers().size());
        }
    }

    @Test
    void soIsAListenerThatAcknowledgesBeforeItsWork() {
        Apps.assertDoesNotStart("raise its concurrency", app(InAnotherThread.class));
        Apps.assertDoesNotStart("listen to single records", app(OfBatches.class));
        Apps.assertDoesNotStart("acknowledge mode AUTO",
                app(OfRabbit.class).properties("spring.rabbitmq.listener.simple.acknowledge-mode=none"));
    }
}
