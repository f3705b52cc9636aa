package hapax.spring.consumer;

import com.rabbitmq.client.Channel;
import hapax.internal.Log;
import hapax.spring.HapaxProperties;
import hapax.spring.ParkedMessages.Place;
import hapax.spring.method.Libraries;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.aopalliance.aop.Advice;
import org.springframework.amqp.ImmediateRequeueAmqpException;
import org.springframework.amqp.core.AcknowledgeMode;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.config.AbstractRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.listener.AbstractMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.ConsumeOkEvent;
import org.springframework.amqp.rabbit.listener.MethodRabbitListenerEndpoint;
import org.springframework.amqp.rabbit.listener.MultiMethodRabbitListenerEndpoint;
import org.springframework.amqp.rabbit.listener.api.ChannelAwareMessageListener;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;

/** Wraps the listeners of Spring AMQP, so that they return only when their message is over or parked. */
final class RabbitContainers extends Containers implements ApplicationListener<ConsumeOkEvent> {
    /**
     * A quorum queue drops a message at its delivery limit, by default 20, and each restart or consumer timeout counts for all that
     * are prefetched. After so many returns a message is renewed. That changes the order, so {@code keep-order} allows more.
     */
    private static final int RETURNS_MAX = 2;
    private static final int ORDERED_RETURNS_MAX = 10;

    private final Set<String> rescued = ConcurrentHashMap.newKeySet();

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
        RabbitTimes.add(container, chain, properties().consumers());
        if (scope != Scope.NONE) {
            var parking = new RabbitParking(container.getConnectionFactory());
            Stream.of(container.getQueueNames()).forEach(queue -> parkings.put(queue, parking));
            var inner = (ChannelAwareMessageListener) container.getMessageListener();
            container.setMessageListener(new Guarded(inner, container, parking, properties().consumers(), scope,
                    () -> dependsOnHapax(listener.getBean())));
        }
    }

    @Override
    public void onApplicationEvent(ConsumeOkEvent event) {
        try {
            if (parkings.get(event.getQueue()) instanceof RabbitParking parking && rescued.add(event.getQueue())) {
                parking.rescue(event.getQueue());
            }
        } catch (IOException | RuntimeException e) {
            rescued.remove(event.getQueue());
            Log.error("the parked messages of " + event.getQueue() + " cannot be checked for a delivery limit", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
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

    /** It keeps a message between its tries, since a quorum queue counts each return. */
    private record Guarded(ChannelAwareMessageListener inner, AbstractMessageListenerContainer container, RabbitParking parking,
            HapaxProperties.Consumers options, Scope scope, BooleanSupplier usesHapax) implements ChannelAwareMessageListener {
        @Override
        public void onMessage(Message message, Channel channel) throws Exception {
            RabbitParking.restoreRoute(message);
            var delivery = new Delivery(options);
            String name = "a message of " + message.getMessageProperties().getConsumerQueue();
            // RabbitMQ dates no message by default. Its first claim cannot be much older than its first delivery.
            long queuedAtMs = RabbitTimes.of(message.getMessageProperties()).orElseGet(System::currentTimeMillis);
            Settling.Park park = (place, reason) -> {
                if (!channel.isOpen()) {
                    throw new IOException("the broker has taken it back");
                }
                parking.park(message, place, reason, queuedAtMs);
            };
            BooleanSupplier isRunning = () -> container.isActive() && channel.isOpen() && !Thread.currentThread().isInterrupted();

            long returns = RabbitParking.returnsOf(message);
            if (returns >= (options.keepOrder() ? ORDERED_RETURNS_MAX : RETURNS_MAX) && channel.isOpen()
                    && (scope == Scope.ALL || usesHapax.getAsBoolean()) && renew(name, message, queuedAtMs, park)) {
                return;
            }

            do {
                try {
                    inner.onMessage(message, channel);
                    return;
                } catch (Exception failure) {
                    if (scope.covers(failure)) {
                        if (Settling.settle(name, delivery, failure, park, scope)) {
                            return;
                        }
                    } else if (returns > 0 && !mustKeep(failure) && usesHapax.getAsBoolean()) {
                        // Spring would return it until the broker drops it.
                        if (Settling.keep(name, failure, park, isRunning)) {
                            return;
                        }
                    } else if (!mustKeep(failure) || Settling.keep(name, failure, park, isRunning)) {
                        throw failure;
                    }
                }
            } while (isRunning.getAsBoolean());
            throw new ImmediateRequeueAmqpException("the consumer is stopping"); // With a cause, Spring might drop the message.
        }

        /** Returns whether the broker has a copy: in its own queue or, if that is full, among the parked ones. */
        private boolean renew(String name, Message message, long queuedAtMs, Settling.Park park) throws InterruptedException {
            try {
                parking.renew(message, queuedAtMs);
                Log.warningOnce(name + " has come back often, and goes to the end of its queue before a delivery limit drops it");
                return true;
            } catch (IOException | RuntimeException e) {
                return Settling.park(name, e, park, Place.PARKED);
            }
        }

        /** Whether Spring may drop a message with protected work for this failure. */
        private boolean mustKeep(Exception failure) {
            boolean requeues = Boolean.TRUE.equals(new DirectFieldAccessor(container).getPropertyValue("defaultRequeueRejected"));
            return (!requeues || Delivery.isFatal(failure)) && usesHapax.getAsBoolean();
        }

        @Override
        public void containerAckMode(AcknowledgeMode mode) {
            inner.containerAckMode(mode);
        }
    }
}
