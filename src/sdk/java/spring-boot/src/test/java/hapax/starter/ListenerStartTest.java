package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.HapaxClient;
import hapax.spring.Idempotent;
import hapax.spring.ParksMessages;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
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
    void soIsAListenerThatAcknowledgesBeforeItsWork() {
        Apps.assertDoesNotStart("raise its concurrency", app(InAnotherThread.class));
        Apps.assertDoesNotStart("listen to single records", app(OfBatches.class));
        Apps.assertDoesNotStart("acknowledge mode AUTO",
                app(OfRabbit.class).properties("spring.rabbitmq.listener.simple.acknowledge-mode=none"));
    }
}
