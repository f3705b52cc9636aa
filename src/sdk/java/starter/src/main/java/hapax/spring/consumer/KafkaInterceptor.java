package hapax.spring.consumer;

import hapax.internal.QueuedAt;
import hapax.spring.HapaxProperties;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.CompositeRecordInterceptor;
import org.springframework.kafka.listener.RecordInterceptor;

/** Skips the records that were sent again for another group, and dates the claims that a listener makes for the others. */
record KafkaInterceptor<K, V>(String group, HapaxProperties.Consumers options) implements RecordInterceptor<K, V> {
    /** Keeps the application's own interceptor, for which Spring has no public getter. */
    @SuppressWarnings("unchecked")
    static <K, V> void add(AbstractMessageListenerContainer<K, V> container, String group, HapaxProperties.Consumers options) {
        var own = (RecordInterceptor<K, V>) new DirectFieldAccessor(container).getPropertyValue("recordInterceptor");
        var ours = new KafkaInterceptor<K, V>(group, options);
        container.setRecordInterceptor(own == null ? ours : new CompositeRecordInterceptor<>(ours, own));
    }

    @Override
    public ConsumerRecord<K, V> intercept(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        if (KafkaGroup.isForAnother(record, group)) {
            return null;
        }
        MessageTimes.enter(KafkaTimes.of(record), options);
        return record;
    }

    @Override
    public void afterRecord(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        QueuedAt.clear();
    }

    @Override
    public void clearThreadState(Consumer<?, ?> consumer) {
        QueuedAt.clear();
    }
}
