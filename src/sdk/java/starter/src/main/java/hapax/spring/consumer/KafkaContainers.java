package hapax.spring.consumer;

import hapax.internal.Log;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;
import org.springframework.kafka.config.AbstractKafkaListenerContainerFactory;
import org.springframework.kafka.config.MethodKafkaListenerEndpoint;
import org.springframework.kafka.config.MultiMethodKafkaListenerEndpoint;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.util.CollectionUtils;

/** Gives the containers of Spring Kafka a {@link KafkaErrorHandler}. */
final class KafkaContainers extends Containers {
    /** The time for calls that an outage can take from one poll: a claim, an outcome and a verdict. */
    private static final int TIMEOUTS_PER_POLL = 3;

    /** Where Boot lets an application choose the isolation level. Its consumers have one in any case. */
    private static final List<String> ISOLATION_PROPERTIES = List.of("spring.kafka.consumer.isolation-level",
            "spring.kafka.consumer.properties.isolation.level", "spring.kafka.properties.isolation.level");

    /** The topics that this application's listeners read, with their groups. */
    final Set<KafkaGroup> groups = ConcurrentHashMap.newKeySet();

    KafkaContainers(ConfigurableListableBeanFactory beans) {
        super(beans, AbstractKafkaListenerContainerFactory.class);
    }

    @Override
    void guard(Object factory, Object endpoint, Object made) {
        if (!(endpoint instanceof MethodKafkaListenerEndpoint<?, ?> listener)) {
            return;
        }
        var container = (AbstractMessageListenerContainer<?, ?>) made;
        var consumers = ((AbstractKafkaListenerContainerFactory<?, ?, ?>) factory).getConsumerFactory();
        var config = new HashMap<String, Object>(consumers.getConfigurationProperties());
        CollectionUtils.mergePropertiesIntoMap(container.getContainerProperties().getKafkaConsumerProperties(), config);

        Method method = listener instanceof MultiMethodKafkaListenerEndpoint ? null : listener.getMethod();
        boolean hasOwnHandler = container.getCommonErrorHandler() != null || hasErrorHandler(listener);
        Scope scope = scopeOf(listener.getBean(), method, obstacle(container.getContainerProperties(), config), hasOwnHandler);
        String group = Objects.toString(container.getGroupId(), "");
        listener.getTopics().forEach(topic -> groups.add(new KafkaGroup(topic, group)));
        KafkaInterceptor.add(container, group, properties().consumers());
        if (scope == Scope.ALL || dependsOnHapax(listener.getBean())) {
            readCommitted(container.getContainerProperties());
        }
        if (scope != Scope.NONE) {
            var parking = new KafkaParking(config, groups);
            listener.getTopics().forEach(topic -> parkings.put(topic, parking));
            container.setCommonErrorHandler(new KafkaErrorHandler(parking, group, properties().consumers(), scope,
                    () -> dependsOnHapax(listener.getBean()), container::isRunning));
        }
        if (scope == Scope.ALL) {
            checkPollLimit(config);
        }
    }

    /** By default a consumer also gets the records of transactions that were aborted. */
    private void readCommitted(ContainerProperties container) {
        Binder settings = Binder.get(beans.getBean(Environment.class));
        if (ISOLATION_PROPERTIES.stream().map(name -> settings.bind(name, String.class).orElse(""))
                .noneMatch(level -> level.toLowerCase(Locale.ROOT).endsWith("uncommitted"))) {
            var own = new Properties(); // Its factory may share them with other containers.
            CollectionUtils.mergePropertiesIntoMap(container.getKafkaConsumerProperties(), own);
            own.putIfAbsent(ConsumerConfig.ISOLATION_LEVEL_CONFIG, "read_committed");
            container.setKafkaConsumerProperties(own);
        }
    }

    private static String obstacle(ContainerProperties container, Map<String, Object> config) {
        if (container.getMessageListener() instanceof BatchMessageListener) {
            return "a batch has no key of its own: listen to single records";
        } else if (container.getAckMode().name().startsWith("MANUAL")) {
            return "a replay cannot acknowledge by hand: use the ack mode BATCH or RECORD";
        } else if (Boolean.parseBoolean(String.valueOf(config.get(ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG)))) {
            return "offsets are committed whatever became of their records: set enable.auto.commit to false";
        } else if (container.getKafkaAwareTransactionManager() != null || hasOlderTransactions(container)) {
            return "a transaction of Kafka can abort after the success is recorded: use a container without one";
        }
        return null;
    }

    /** Its getter is about to be removed. */
    private static boolean hasOlderTransactions(ContainerProperties container) {
        var fields = new DirectFieldAccessor(container);
        return fields.isReadableProperty("transactionManager") && fields.getPropertyValue("transactionManager") != null;
    }

    private void checkPollLimit(Map<String, Object> config) {
        long neededMs = TIMEOUTS_PER_POLL * properties().timeout().toMillis() + Delivery.BACKOFF_MAX_MS;
        Object limit = config.get(ConsumerConfig.MAX_POLL_INTERVAL_MS_CONFIG);
        if (limit != null && Long.parseLong(limit.toString().strip()) < neededMs) {
            Log.warningOnce("an outage makes consumers leave their group: raise max.poll.interval.ms above " + neededMs
                    + ", or lower hapax.timeout");
        }
    }
}
