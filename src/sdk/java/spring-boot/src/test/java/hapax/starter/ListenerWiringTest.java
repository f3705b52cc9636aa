package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.HapaxClient;
import hapax.NothingHappenedException;
import hapax.RejectException;
import hapax.spring.Idempotent;
import hapax.spring.ParkedMessages;
import hapax.spring.ParkedMessages.Place;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.amqp.rabbit.annotation.Queue;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.transaction.annotation.Transactional;

@Tag("brokers")
@Timeout(60)
class ListenerWiringTest {
    private final String name = "t" + UUID.randomUUID();

    static class Bank {
        @Idempotent(operation = "op", key = "#key")
        public void charge(String key) {
            Apps.run(key);
            if (key.endsWith("never")) {
                throw new NothingHappenedException("busy");
            } else if (key.endsWith("declined")) {
                throw new RejectException("declined");
            }
        }

        @Transactional
        @Idempotent(operation = "op", key = "#key", onlyDatabase = true)
        public void book(String key) {
            Apps.run(key);
        }
    }

    static class InACycle {
        @Autowired
        InACycle self;

        @KafkaListener(topics = "${name}")
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key) {
            Apps.run(key);
        }
    }

    static class WithLazyBank {
        @Lazy
        @Autowired
        Bank bank;

        @KafkaListener(topics = "${name}")
        public void pay(String keys) {
            for (String key : keys.split(",")) {
                if (key.endsWith("unknown")) {
                    throw new IllegalStateException("the customers' service is away");
                }
                bank.charge(key);
            }
        }
    }

    abstract static class FailsEarly {
        abstract Bank bank();

        @KafkaListener(topics = "${name}")
        public void pay(String key) {
            if (key.endsWith("unknown")) {
                throw new IllegalStateException("the customers' service is away");
            }
            bank().charge(key);
        }
    }

    interface Banks {
        Bank get();
    }

    record Checkout(ObjectProvider<Bank> banks) implements Banks {
        @Override
        public Bank get() {
            return banks.getObject();
        }
    }

    @Import(Checkout.class)
    static class BehindAnInterface extends FailsEarly {
        @Lazy
        @Autowired
        Banks checkout;

        @Override
        Bank bank() {
            return checkout.get();
        }
    }

    static class Locator {
        static ApplicationContext context;

        Locator(ApplicationContext context) {
            Locator.context = context;
        }
    }

    @Import(Locator.class)
    static class BehindALocator extends FailsEarly {
        @Override
        Bank bank() {
            return Locator.context.getBean(Bank.class);
        }
    }

    /** It is no bean. */
    static class Holder {
        static Bank bank;

        static Bank bank() {
            return bank;
        }
    }

    static class FillsTheHolder {
        FillsTheHolder(Bank bank) {
            Holder.bank = bank;
        }
    }

    @Import(FillsTheHolder.class)
    static class BehindAHolder extends FailsEarly {
        @Override
        Bank bank() {
            return Holder.bank();
        }
    }

    /** It is no bean, and no field or signature shows the client. */
    static class Payouts {
        static final Map<String, Object> SERVICES = new ConcurrentHashMap<>();

        static void pay(String key) {
            ((HapaxClient) SERVICES.get("hapax")).once("op", key, key, Integer.class).execute(execution -> Apps.run(key));
        }
    }

    static class CallsAHelper {
        @KafkaListener(topics = "${name}")
        public void pay(String key) {
            if (key.endsWith("unknown")) {
                throw new IllegalStateException("the customers' service is away");
            }
            Payouts.pay(key);
        }

        @Bean
        static String fillsTheServices(HapaxClient client) {
            Payouts.SERVICES.put("hapax", client);
            return "filled";
        }
    }

    static class Archive {
        static Map<String, Integer> runs;

        static void add(String key) {
            runs.merge(key, 1, Integer::sum);
        }
    }

    static class Unrelated {
        @Autowired
        KafkaTemplate<?, ?> kafka;
        Object lock;

        @KafkaListener(topics = "${name}")
        public void audit(String key) {
            if (key.endsWith("unknown")) {
                throw new IllegalStateException("the archive is away");
            }
            Archive.add(key);
        }
    }

    static class WithAmounts {
        @KafkaListener(topics = "${name}")
        @Idempotent(operation = "op", key = "#payment.split('=')[0]")
        public void pay(String payment) {
            Apps.run(payment);
        }
    }

    static class InATransaction {
        @Autowired
        Bank bank;
        @Autowired
        JdbcTemplate database;

        @Transactional
        @KafkaListener(topics = "${name}")
        public void pay(String key) {
            bank.book(key);
            if (key.endsWith("aborted") && Apps.runs(key) == 1) {
                assertThrows(DataAccessException.class, () -> database.execute("SELECT 1 / 0"));
            }
        }
    }

    static class Unprotected {
        @Autowired
        HapaxClient forOtherMethods;

        @RabbitListener(queuesToDeclare = @Queue("${name}"))
        public void payOut(String key) {
            Apps.run(key);
            if (key.endsWith("crash")) {
                throw new IllegalStateException("the bank is silent");
            }
        }
    }

    private SpringApplicationBuilder app(Class<?> listener) {
        return Apps.of(listener, Bank.class, Apps.All.class).properties("name=" + name, "hapax.consumers.retry-for=2s",
                "spring.kafka.bootstrap-servers=${KAFKA}", "spring.kafka.consumer.group-id=${name}",
                "spring.kafka.consumer.auto-offset-reset=earliest", "spring.rabbitmq.addresses=${RABBITMQ}");
    }

    /** Returns when the consumer has moved past these records. */
    @SuppressWarnings("unchecked")
    private void consume(ApplicationContext context, String... kinds) throws InterruptedException {
        Stream.concat(Stream.of(kinds), Stream.of("last"))
                .forEach(kind -> context.getBean(KafkaTemplate.class).send(name, "one partition", name + kind).join());
        Apps.until(() -> Apps.runs(name + "last") == 1);
    }

    private long parked(ApplicationContext context) throws Exception {
        return context.getBean("kafkaParkedMessages", ParkedMessages.class).resend(name);
    }

    private void assertOneIsForReview(Class<?> listener, String... kinds) throws Exception {
        try (var context = app(listener).run()) {
            consume(context, kinds);
            assertEquals(0, parked(context));
            assertEquals(1, context.getBean("kafkaParkedMessages", ParkedMessages.class).resend(name, Place.REVIEW));
        }
    }

    @Test
    void aListenerInACycleIsRefused() {
        Apps.assertDoesNotStart("bypasses the proxy", app(InACycle.class).properties("spring.main.allow-circular-references=true"));
    }

    @Test
    void aListenerWithALazyDependencyDropsNothing() throws Exception {
        try (var context = app(WithLazyBank.class).run()) {
            consume(context, "never");
            assertEquals(1, parked(context));
        }
    }

    @Test
    void aDeclineDoesNotDropTheOtherPaymentsOfItsMessage() throws Exception {
        assertOneIsForReview(WithLazyBank.class, "declined,second");
    }

    @Test
    void aFailureBeforeTheProtectedCallDropsNothing() throws Exception {
        assertOneIsForReview(WithLazyBank.class, "unknown");
    }

    @Test
    void aProviderBehindALazyInterfaceDropsNothing() throws Exception {
        assertOneIsForReview(BehindAnInterface.class, "unknown");
    }

    @Test
    void aStaticLocatorDropsNothing() throws Exception {
        assertOneIsForReview(BehindALocator.class, "unknown");
    }

    @Test
    void aStaticHolderThatIsNoBeanDropsNothing() throws Exception {
        assertOneIsForReview(BehindAHolder.class, "unknown");
    }

    @Test
    void aStaticHelperThatCallsTheClientDropsNothing() throws Exception {
        assertOneIsForReview(CallsAHelper.class, "unknown");
    }

    @Test
    void anUnrelatedListenerParksNothing() throws Exception {
        Archive.runs = Apps.RUNS;
        try (var context = app(Unrelated.class).run()) {
            consume(context, "unknown");
            assertEquals(0, context.getBean("kafkaParkedMessages", ParkedMessages.class).resend(name, Place.REVIEW));
        }
    }

    @Test
    void aMismatchDoesNotCircleUntilItsKeyExpires() throws Exception {
        assertOneIsForReview(WithAmounts.class, "order=1", "order=2");
    }

    @Test
    void aRecordWhoseWorkWasRolledBackIsNotAcknowledged() throws Exception {
        try (var context = app(InATransaction.class).run()) {
            consume(context, "aborted");
            assertEquals(List.of("completed", 0L), List.of(Apps.state(context, name + "aborted"), parked(context)));
        }
    }

    @Test
    void unprotectedWorkThatMustNotBeRequeuedIsNeitherRepeatedNorDropped() throws Exception {
        try (var context = app(Unprotected.class).properties("spring.rabbitmq.listener.simple.default-requeue-rejected=false")
                .run()) {
            Stream.of("crash", "last").forEach(kind -> context.getBean(RabbitTemplate.class).convertAndSend(name, name + kind));
            Apps.until(() -> Apps.runs(name + "last") == 1);
            assertEquals(1, Apps.runs(name + "crash"));
            assertEquals(1, context.getBean("rabbitParkedMessages", ParkedMessages.class).resend(name, Place.REVIEW));
        }
    }
}
