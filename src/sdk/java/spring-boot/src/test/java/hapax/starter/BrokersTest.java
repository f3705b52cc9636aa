package hapax.starter;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.NothingHappenedException;
import hapax.RejectException;
import hapax.internal.Check;
import hapax.spring.Idempotent;
import hapax.spring.ParkedMessages;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Deserializer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.amqp.core.AmqpAdmin;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.annotation.Exchange;
import org.springframework.amqp.rabbit.annotation.Queue;
import org.springframework.amqp.rabbit.annotation.QueueBinding;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.support.AmqpHeaders;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.messaging.handler.annotation.Header;

@Tag("brokers")
@Timeout(180)
class BrokersTest {
    private final String name = "t" + UUID.randomUUID();

    /** Refuses one record. */
    public static class Picky implements Deserializer<String> {
        @Override
        public String deserialize(String topic, byte[] data) {
            String text = new String(data, UTF_8);
            Check.that(!text.endsWith("garbled"), "garbled");
            return text;
        }
    }

    static class OfKafka {
        @KafkaListener(topics = "${name}")
        @Idempotent(operation = "op", key = "#record.value()")
        public void pay(ConsumerRecord<String, String> record) {
            work(record.value());
        }
    }

    static class OfRabbit {
        @RabbitListener(queuesToDeclare = @Queue("${name}"))
        @Idempotent(operation = "op", key = "#message.payload.endsWith('garbled') ? null : #message.payload")
        public void pay(org.springframework.messaging.Message<String> message) {
            work(message.getPayload());
        }
    }

    static class WithExecute {
        @Autowired
        HapaxClient client;

        @KafkaListener(topics = "${name}")
        public void pay(String key) throws IOException {
            client.once("op", key, key, Integer.class).retryable(IOException.class).execute(execution -> {
                if (key.endsWith("garbled")) {
                    throw new IOException("refused");
                }
                return work(key);
            });
        }
    }

    private static int work(String key) {
        int run = Apps.run(key);
        if (key.endsWith("declined")) {
            throw new RejectException("declined");
        } else if (key.endsWith("crash") && run == 1) {
            throw new IllegalStateException("broken");
        } else if (key.endsWith("never") || (key.endsWith("busy") && run == 1)) {
            throw new NothingHappenedException("busy");
        }
        return run;
    }

    private SpringApplicationBuilder app(Class<?>... listeners) {
        return Apps.of(listeners).sources(Apps.All.class).properties("name=" + name, "hapax.consumers.retry-for=2s",
                "spring.kafka.bootstrap-servers=${KAFKA}", "spring.kafka.consumer.group-id=${name}",
                "spring.kafka.consumer.auto-offset-reset=earliest",
                "spring.rabbitmq.addresses=${RABBITMQ}");
    }

    @SuppressWarnings("unchecked")
    private void send(ApplicationContext context, String broker, String... kinds) {
        for (String kind : kinds) {
            if (broker.equals("kafka")) {
                context.getBean(KafkaTemplate.class).send(name, "one partition", name + kind).join();
            } else {
                context.getBean(RabbitTemplate.class).convertAndSend(name, name + kind);
            }
        }
    }

    private void release(ApplicationContext context) {
        assertEquals(1, context.getBean(HapaxClient.class).reconcile("op", Duration.ZERO, doubt -> {
            throw new NothingHappenedException("not found");
        }).released());
    }

    /** "garbled" is parked for review if it cannot be read, and so is a refusal that ends a listener which calls Hapax. */
    private void settlesEachKind(SpringApplicationBuilder app, String broker, int unreadable) throws Exception {
        try (var context = app.run()) {
            var parked = context.getBean(broker + "ParkedMessages", ParkedMessages.class);
            send(context, broker, "paid", "paid", "declined", "declined", "busy", "crash", "garbled", "never", "last");
            Apps.until(() -> Apps.runs(name + "last") == 1);
            assertEquals(List.of(1, 1, 2, 1),
                    Stream.of("paid", "declined", "busy", "crash").map(it -> Apps.runs(name + it)).toList());
            assertTrue(Apps.runs(name + "never") <= 6, "it comes again without a pause");

            release(context);
            assertEquals(3 - unreadable, parked.resend(name));
            send(context, broker, "end");
            Apps.until(() -> Apps.runs(name + "end") == 1);
            assertEquals("completed", Apps.state(context, name + "crash"));
            assertEquals(2 - unreadable, parked.resend(name));
            assertEquals(unreadable == 1 ? 1 : 2, parked.resend(name, ParkedMessages.Place.REVIEW));
        }
    }

    @Test
    void kafka() throws Exception {
        settlesEachKind(app(OfKafka.class).properties("spring.kafka.consumer.value-deserializer=" + Picky.class.getName()),
                "kafka", 1);
    }

    @Test
    void rabbit() throws Exception {
        settlesEachKind(app(OfRabbit.class), "rabbit", 1);
    }

    @Test
    void aListenerThatCallsExecute() throws Exception {
        settlesEachKind(app(WithExecute.class), "kafka", 0);
    }

    /** Kafka would delete an old record from a topic that it has created by itself. */
    static class LongTopic {
        @Bean
        NewTopic topic(Environment environment) {
            return new NewTopic(environment.getProperty("name"), 1, (short) 1).configs(Map.of("retention.ms", "-1"));
        }
    }

    @SuppressWarnings("unchecked")
    private void sendOld(ApplicationContext context, String broker) {
        Instant time = Instant.now().minus(Duration.ofDays(30));
        if (broker.equals("kafka")) {
            context.getBean(KafkaTemplate.class).send(name, 0, time.toEpochMilli(), "one partition", name + "old").join();
        } else {
            context.getBean(RabbitTemplate.class).convertAndSend(name, (Object) (name + "old"), message -> {
                message.getMessageProperties().setTimestamp(Date.from(time));
                return message;
            });
        }
    }

    /** The key may have run and expired. Each copy comes to another tenant, in which the key has no record again. */
    private void holdsAnOldMessageBack(Supplier<SpringApplicationBuilder> app, String broker) throws Exception {
        try (var context = app.get().run()) {
            sendOld(context, broker);
            send(context, broker, "first");
            Apps.until(() -> Apps.runs(name + "first") == 1);
            assertEquals(List.of("in_doubt", 0), List.of(Apps.state(context, name + "old"), Apps.runs(name + "old")));
        }
        for (boolean isBacklog : List.of(false, true)) {
            String startedAt = "hapax.consumers.started-at=" + (isBacklog ? Instant.now() : Instant.EPOCH);
            try (var context = app.get().properties(startedAt).run()) {
                assertEquals(1, context.getBean(broker + "ParkedMessages", ParkedMessages.class).resend(name));
                send(context, broker, "after" + isBacklog);
                Apps.until(() -> Apps.runs(name + "after" + isBacklog) == 1);
                assertEquals(isBacklog ? 1 : 0, Apps.runs(name + "old"));
            }
        }
    }

    @Test
    void aRecordFromBeforeTheMemoryRunsOnlyAsPartOfABacklog() throws Exception {
        holdsAnOldMessageBack(() -> app(WithExecute.class, LongTopic.class), "kafka");
    }

    @Test
    void soDoesAMessageOfRabbit() throws Exception {
        holdsAnOldMessageBack(() -> app(OfRabbit.class), "rabbit");
    }

    @Test
    void forOrderADoubtHoldsItsPartition() throws Exception {
        try (var context = app(OfKafka.class).properties("hapax.consumers.keep-order=true").run()) {
            send(context, "kafka", "crash", "last");
            Apps.until(() -> Apps.logged("@0 comes again: in_doubt") >= 2);
            assertEquals(0, Apps.runs(name + "last"));
            release(context);
            Apps.until(() -> Apps.runs(name + "last") == 1);
            assertEquals(2, Apps.runs(name + "crash"));
        }
    }

    private static Admin admin() {
        return Admin.create(Map.of("bootstrap.servers", System.getenv("KAFKA")));
    }

    @Test
    @SuppressWarnings("unchecked")
    void aParkedTopicIsAsSafeAsItsSourceAlsoIfItWasNot() throws Exception {
        try (var admin = admin()) {
            var limits = Map.of("max.message.bytes", "5000000", "min.insync.replicas", "2");
            admin.createTopics(List.of(new NewTopic(name, 1, (short) 2).configs(limits),
                    new NewTopic(name + ".parked", 1, (short) 1))).all().get();
            var random = new byte[2_000_000];
            new Random(1).nextBytes(random);

            try (var context = app(OfKafka.class).properties("spring.kafka.producer.properties.max.request.size=5000000").run()) {
                context.getBean(KafkaTemplate.class).send(name, "k", Base64.getEncoder().encodeToString(random)).join();
                send(context, "kafka", "crash", "last");
                Apps.until(() -> Apps.runs(name + "last") == 1);
            }
            for (String parked : List.of(name + ".parked", name + ".parked-for-review")) {
                var resource = new ConfigResource(ConfigResource.Type.TOPIC, parked);
                assertEquals("2", admin.describeConfigs(List.of(resource)).all().get().get(resource)
                        .get("min.insync.replicas").value());
                assertEquals(2, admin.describeTopics(List.of(parked)).allTopicNames().get().get(parked)
                        .partitions().get(0).replicas().size());
            }
        }
    }

    @Test
    void theRecordsOfAGroupThatIsGoneStayParked() throws Exception {
        try (var context = app(OfKafka.class).run()) {
            send(context, "kafka", "crash", "last");
            Apps.until(() -> Apps.runs(name + "last") == 1);
        }
        for (int sent : List.of(0, 1)) {
            try (var context = app(OfKafka.class).properties("spring.kafka.listener.auto-startup=false")
                    .run("--spring.kafka.consumer.group-id=" + (sent == 0 ? "renamed" : name))) {
                assertEquals(sent, context.getBean("kafkaParkedMessages", ParkedMessages.class).resend(name));
            }
        }
    }

    @Test
    void instancesThatResendAtOnceSendARecordOnce() throws Exception {
        try (var context = app(OfKafka.class).run()) {
            send(context, "kafka", "crash", "last");
            Apps.until(() -> Apps.runs(name + "last") == 1);
        }
        var instances = Executors.newCachedThreadPool();
        try (var context = app(OfKafka.class).properties("spring.kafka.listener.auto-startup=false").run()) {
            Callable<Long> resend = () -> context.getBean("kafkaParkedMessages", ParkedMessages.class).resend(name);
            long sent = 0;
            for (var round : instances.invokeAll(List.of(resend, resend, resend))) {
                sent += round.get();
            }
            assertEquals(1, sent + resend.call());
        } finally {
            instances.shutdown();
        }
    }

    static class ByRoutingKey {
        static volatile String event;

        @RabbitListener(bindings = @QueueBinding(value = @Queue("${name}"), exchange = @Exchange("${name}"), key = "refunded"))
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key, @Header(AmqpHeaders.RECEIVED_ROUTING_KEY) String routingKey) {
            event = routingKey;
            work(key);
        }
    }

    @Test
    void aMessageThatIsSentAgainHasItsRoutingKey() throws Exception {
        try (var context = app(ByRoutingKey.class).run()) {
            var parked = context.getBean("rabbitParkedMessages", ParkedMessages.class);
            List.of("crash", "last")
                    .forEach(it -> context.getBean(RabbitTemplate.class).convertAndSend(name, "refunded", name + it));
            Apps.until(() -> Apps.runs(name + "last") == 1);
            release(context);
            assertEquals(1, parked.resend(name));
            Apps.until(() -> Apps.runs(name + "crash") == 2);
            assertEquals("refunded", ByRoutingKey.event);
        }
    }

    @Test
    void whatWasParkedUnderADeliveryLimitIsMovedAtTheStart() throws Exception {
        try (var context = app().run()) {
            context.getBean(AmqpAdmin.class).declareQueue(QueueBuilder.durable(name + ".parked").quorum().build());
            context.getBean(RabbitTemplate.class).convertAndSend(name + ".parked", name + "earlier");
            Apps.until(() -> context.getBean(AmqpAdmin.class).getQueueInfo(name + ".parked").getMessageCount() == 1);
        }
        try (var context = app(OfRabbit.class).run()) {
            Apps.until(() -> context.getBean(AmqpAdmin.class).getQueueInfo(name + ".parked.kept") != null);
            var template = context.getBean(RabbitTemplate.class);
            for (int looks = 0; looks < 25;) {
                looks += template.execute(channel -> {
                    var message = channel.basicGet(name + ".parked.kept", false);
                    if (message != null) {
                        channel.basicReject(message.getEnvelope().getDeliveryTag(), true);
                    }
                    return message == null ? 0 : 1;
                });
            }
            Apps.until(() -> context.getBean(AmqpAdmin.class).getQueueInfo(name + ".parked.kept").getMessageCount() == 1);
            assertEquals(1, context.getBean("rabbitParkedMessages", ParkedMessages.class).resend(name));
            Apps.until(() -> Apps.runs(name + "earlier") == 1);
        }
    }

    @Test
    void aMessageStaysUntilItsParkingIsConfirmed() throws Exception {
        try (var context = app(OfRabbit.class).run()) {
            var admin = context.getBean(AmqpAdmin.class);
            admin.declareQueue(QueueBuilder.durable(name + ".parked").withArgument("x-max-length", 0)
                    .withArgument("x-overflow", "reject-publish").build());
            send(context, "rabbit", "crash", "last");
            Apps.until(() -> Apps.logged(name + " cannot be parked") >= 2);
            assertEquals(0, Apps.runs(name + "last"));
            admin.deleteQueue(name + ".parked");
            Apps.until(() -> Apps.runs(name + "last") == 1);
            assertEquals(1, admin.getQueueInfo(name + ".parked").getMessageCount());
        }
    }
}
