package hapax.spring.consumer;

import com.rabbitmq.client.Channel;
import hapax.spring.HapaxProperties;
import hapax.spring.method.Libraries;
import java.lang.reflect.Method;
import java.util.stream.Stream;
import org.aopalliance.aop.Advice;
import org.springframework.amqp.ImmediateRequeueAmqpException;
import org.springframework.amqp.core.AcknowledgeMode;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.config.AbstractRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.listener.AbstractMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.MethodRabbitListenerEndpoint;
import org.springframework.amqp.rabbit.listener.MultiMethodRabbitListenerEndpoint;
import org.springframework.amqp.rabbit.listener.api.ChannelAwareMessageListener;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.Scope;

/** Wraps the listeners of Spring AMQP, so that they return only when their message is over or parked. */
final class RabbitContainers extends Containers {
    RabbitContainers(ConfigurableListableBeanFactory beans) {
        super(beans, AbstractRabbitListenerContainerFactory.class);
    }

    @Override
    void guard(Object factory, Object endpoint, Object made) {
        if (!(endpoint instanceof MethodRabbitListenerEndpoint listener)) {
            return;
        }
        var container = (AbstractMessageListenerContainer) made;
        Advice[] chain = ((AbstractRabbitListenerContainerFactory<?>) factory).getAdviceChain();
        boolean hasOwnHandler = hasErrorHandler(listener) || hasErrorHandler(factory)
                || (chain != null && Stream.of(chain).anyMatch(Libraries::isRetry));

        Method method = listener instanceof MultiMethodRabbitListenerEndpoint ? null : listener.getMethod();
        Scope scope = scopeOf(listener.getBean(), method, obstacle(listener, container), hasOwnHandler);
        if (scope != Scope.NONE) {
            var parking = new RabbitParking(container.getConnectionFactory());
            Stream.of(container.getQueueNames()).forEach(queue -> parkings.put(queue, parking));
            var inner = (ChannelAwareMessageListener) container.getMessageListener();
            container.setMessageListener(new Guarded(inner, container, parking, properties().consumers(), scope));
        }
    }

    private static String obstacle(MethodRabbitListenerEndpoint listener, AbstractMessageListenerContainer container) {
        if (listener.isBatchListener() || container.isConsumerBatchEnabled()) {
            return "a batch has no key of its own: listen to single messages";
        } else if (container.getAcknowledgeMode() != AcknowledgeMode.AUTO || container.getMessageListener().isAsyncReplies()) {
            return "its messages must be acknowledged when it returns: use the acknowledge mode AUTO, and return no future";
        } else if (container.isChannelTransacted()
                || new DirectFieldAccessor(container).getPropertyValue("transactionManager") != null) {
            return "the container's transaction ends after the listener: use @Transactional on the method instead";
        }
        return null;
    }

    /** It keeps a message between its tries. A quorum queue counts each return, and drops the message at its delivery limit. */
    private record Guarded(ChannelAwareMessageListener inner, AbstractMessageListenerContainer container, RabbitParking parking,
            HapaxProperties.Consumers options, Scope scope) implements ChannelAwareMessageListener {
        @Override
        public void onMessage(Message message, Channel channel) throws Exception {
            var delivery = new Delivery(options);
            do {
                try {
                    inner.onMessage(message, channel);
                    return;
                } catch (Exception failure) {
                    if (!scope.covers(failure)) {
                        throw failure;
                    }
                    String name = "a message of " + message.getMessageProperties().getConsumerQueue();
                    if (Settling.settle(name, delivery, failure, reason -> parking.park(message, reason), scope)) {
                        return;
                    }
                }
            } while (container.isActive() && channel.isOpen() && !Thread.currentThread().isInterrupted());
            throw new ImmediateRequeueAmqpException("the consumer is stopping"); // With a cause, Spring might drop the message.
        }

        @Override
        public void containerAckMode(AcknowledgeMode mode) {
            inner.containerAckMode(mode);
        }
    }
}
