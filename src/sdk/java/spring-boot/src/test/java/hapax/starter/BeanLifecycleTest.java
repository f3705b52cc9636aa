package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.HapaxClient;
import hapax.spring.Idempotent;
import jakarta.annotation.PreDestroy;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

@Timeout(120)
class BeanLifecycleTest {
    private final String key = UUID.randomUUID().toString();

    static class Bank {
        @Idempotent(operation = "op", key = "#key")
        public void chargeAndTimeOut(String key) {
            Apps.run(key);
            throw new IllegalStateException("the bank is silent");
        }
    }

    static class WithSelf extends Bank {
        @Autowired
        WithSelf self;
    }

    static class NeedsBank implements BeanPostProcessor {
        @Autowired
        Bank bank;
    }

    @EnableAsync
    static class Queued {
        @Async
        @Idempotent(operation = "op", key = "#key + ':' + #part")
        public void charge(String key, int part) {
            Apps.run(key);
        }
    }

    static class OwnClient {
        @Bean
        HapaxClient client() {
            return HapaxClient.builder().nodes(Apps.NODE.url()).build();
        }
    }

    static class Flushing {
        @Autowired
        HapaxClient client;
        String pending;

        @PreDestroy
        void flush() {
            client.once("op", pending, 1, Integer.class).execute(execution -> Apps.run(pending));
        }
    }

    private void assertChargesOnce(SpringApplicationBuilder app) {
        try (var context = app.run()) {
            assertThrows(RuntimeException.class, () -> context.getBean(Bank.class).chargeAndTimeOut(key));
            assertThrows(RuntimeException.class, () -> context.getBean(Bank.class).chargeAndTimeOut(key));
            assertEquals(List.of("in_doubt", 1), List.of(Apps.state(context, key), Apps.runs(key)));
        }
    }

    @Test
    void aCrashOfABeanInACycleLeavesDoubt() {
        assertChargesOnce(Apps.bare(WithSelf.class).properties("spring.main.allow-circular-references=true"));
    }

    @Test
    void soDoesOneOfABeanThatAPostProcessorNeeds() {
        assertChargesOnce(Apps.bare(Bank.class, NeedsBank.class));
    }

    @Test
    void aStopLetsAnExecutorFinishItsQueue() throws InterruptedException {
        try (var context = Apps.of(Apps.All.class, Queued.class).properties("spring.task.execution.pool.core-size=1",
                "spring.task.execution.shutdown.await-termination=true",
                "spring.task.execution.shutdown.await-termination-period=60s").run()) {
            var executor = context.getBean(ThreadPoolTaskExecutor.class).getThreadPoolExecutor();
            executor.submit(() -> {
                Apps.until(executor::isShutdown);
                return null;
            });
            for (int part = 0; part < 5; part++) {
                context.getBean(Queued.class).charge(key, part);
            }
        }
        assertEquals(5, Apps.runs(key));
    }

    @Test
    void theApplicationsOwnClientOutlivesTheBeansThatUseIt() {
        try (var context = Apps.bare(OwnClient.class, Flushing.class).run()) {
            context.getBean(Flushing.class).pending = key;
        }
        assertEquals(1, Apps.runs(key));
    }
}
