package hapax.spring.consumer;

import com.rabbitmq.client.AMQP;
import com.rabbitmq.client.Channel;
import com.rabbitmq.client.GetResponse;
import com.rabbitmq.client.ShutdownSignalException;
import hapax.internal.Check;
import hapax.spring.ParkedMessages;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.connection.ConnectionFactory;
import org.springframework.amqp.rabbit.connection.RabbitUtils;
import org.springframework.amqp.rabbit.support.DefaultMessagePropertiesConverter;

/** Copies messages to the queue of a place and back, on channels of its own with confirmations. */
final class RabbitParking implements ParkedMessages {
    private static final long CONFIRM_TIMEOUT_MS = 10_000;
    private static final int PERSISTENT = 2;

    private final ConnectionFactory connections;

    RabbitParking(ConnectionFactory connections) {
        this.connections = connections;
    }

    void park(Message message, Place place, String reason, long queuedAtMs) throws IOException, InterruptedException {
        String parked = place.of(message.getMessageProperties().getConsumerQueue());
        message.getMessageProperties().setHeader(MessageTimes.HEADER, Long.toString(queuedAtMs));
        var properties = new DefaultMessagePropertiesConverter().fromMessageProperties(message.getMessageProperties(), "UTF-8");
        try (var connection = connections.createConnection(); var channel = connection.getDelegate().createChannel()) {
            if (!exists(connection.getDelegate(), parked)) {
                channel.queueDeclare(parked, true, false, false, Map.of("x-queue-type", "quorum"));
            }
            channel.confirmSelect();
            publish(channel, parked, copy(properties, reason), message.getBody());
        } catch (TimeoutException e) {
            throw new IOException("RabbitMQ does not answer", e);
        }
    }

    @Override
    public long resend(String queue, Place from) throws IOException, InterruptedException {
        String parked = from.of(queue);
        try (var connection = connections.createConnection(); var channel = connection.getDelegate().createChannel()) {
            Check.that(exists(connection.getDelegate(), queue), "there is no queue " + queue);
            long due = exists(connection.getDelegate(), parked) ? channel.messageCount(parked) : 0; // Not those that come back.
            channel.confirmSelect();

            long count = 0;
            for (GetResponse message; count < due && (message = channel.basicGet(parked, false)) != null; count++) {
                publish(channel, queue, copy(message.getProps(), null), message.getBody());
                channel.basicAck(message.getEnvelope().getDeliveryTag(), false);
            }
            return count;
        } catch (TimeoutException e) {
            throw new IOException("RabbitMQ does not answer", e);
        }
    }

    /** A queue that operators have declared may have other arguments. */
    private static boolean exists(com.rabbitmq.client.Connection connection, String queue) throws IOException {
        Channel channel = connection.createChannel();
        try {
            channel.queueDeclarePassive(queue);
            return true;
        } catch (IOException e) {
            if (e.getCause() instanceof ShutdownSignalException closed && RabbitUtils.isPassiveDeclarationChannelClose(closed)) {
                return false;
            }
            throw e;
        } finally {
            channel.abort();
        }
    }

    /** A copy must not expire, go to further queues, or name another user. {@code reason} may be null. */
    private static AMQP.BasicProperties copy(AMQP.BasicProperties properties, String reason) {
        var headers = new HashMap<>(Objects.requireNonNullElse(properties.getHeaders(), Map.of()));
        headers.keySet().removeAll(Set.of("CC", "BCC", "x-delivery-count"));
        headers.compute(Delivery.REASON_HEADER, (name, last) -> reason);
        return properties.builder().headers(headers).deliveryMode(PERSISTENT).expiration(null).userId(null).build();
    }

    /** The broker also confirms a message that it could not route, after it has returned it. */
    private static void publish(Channel channel, String queue, AMQP.BasicProperties properties, byte[] body)
            throws IOException, InterruptedException, TimeoutException {
        var isReturned = new AtomicBoolean();
        channel.clearReturnListeners();
        channel.addReturnListener(returned -> isReturned.set(true));
        channel.basicPublish("", queue, true, properties, body);
        if (!channel.waitForConfirms(CONFIRM_TIMEOUT_MS) || isReturned.get()) {
            throw new IOException("RabbitMQ has refused a message for " + queue);
        }
    }
}
