package hapax.spring.consumer;

import com.rabbitmq.client.AMQP;
import com.rabbitmq.client.Channel;
import com.rabbitmq.client.Connection;
import com.rabbitmq.client.GetResponse;
import com.rabbitmq.client.ShutdownSignalException;
import hapax.internal.Check;
import hapax.internal.Log;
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
import org.springframework.amqp.rabbit.support.DefaultMessagePropertiesConverter;

/** Copies messages to the queue of a place and back, on channels of its own with confirmations. */
final class RabbitParking implements ParkedMessages {
    private static final long CONFIRM_TIMEOUT_MS = 10_000;
    private static final int PERSISTENT = 2;
    private static final String RETURNS_HEADER = "x-delivery-count";
    /** The queue, exchange and routing key of the original, each on a line. */
    private static final String ROUTE_HEADER = "hapax-route";
    private static final Map<String, Object> QUORUM = Map.of("x-queue-type", "quorum");
    /** RabbitMQ 4 deletes a message at its 21st return by default, and each look at a queue is one. */
    private static final Map<String, Object> UNLIMITED = Map.of("x-queue-type", "quorum", "x-delivery-limit", Integer.MAX_VALUE);
    /** Ends the name of a queue that stands in for one with that default. The arguments of a queue cannot change. */
    private static final String STAND_IN = ".kept";

    private final ConnectionFactory connections;

    RabbitParking(ConnectionFactory connections) {
        this.connections = connections;
    }

    /** How often a quorum queue has got the message back. */
    static long returnsOf(Message message) {
        return message.getMessageProperties().getHeaders().get(RETURNS_HEADER) instanceof Number count ? count.longValue() : 0;
    }

    /** A copy comes through the default exchange. Its listener may go by the first exchange and routing key. */
    static void restoreRoute(Message message) {
        var properties = message.getMessageProperties();
        String[] route = String.valueOf(properties.getHeaders().get(ROUTE_HEADER)).split("\n", 3);
        if (route.length == 3 && route[0].equals(properties.getConsumerQueue()) && "".equals(properties.getReceivedExchange())) {
            properties.setReceivedExchange(route[1]);
            properties.setReceivedRoutingKey(route[2]);
        }
    }

    void park(Message message, Place place, String reason, long queuedAtMs) throws IOException, InterruptedException {
        onChannel(channel -> {
            String parked = prepare(channel, place.of(message.getMessageProperties().getConsumerQueue()));
            publish(channel, parked, copy(dated(message, queuedAtMs), reason), message.getBody());
            return 1;
        });
    }

    /** Copies a message to the end of its own queue, where its returns count from zero. */
    void renew(Message message, long queuedAtMs) throws IOException, InterruptedException {
        onChannel(channel -> {
            String queue = message.getMessageProperties().getConsumerQueue();
            publish(channel, queue, copy(dated(message, queuedAtMs), null), message.getBody());
            return 1;
        });
    }

    /** Moves what is parked for a queue out of reach of a delivery limit. */
    void rescue(String queue) throws IOException, InterruptedException {
        onChannel(channel -> {
            for (Place place : Place.values()) {
                if (exists(channel.getConnection(), place.of(queue))) {
                    prepare(channel, place.of(queue));
                }
            }
            return 0;
        });
    }

    @Override
    public long resend(String queue, Place from) throws IOException, InterruptedException {
        return onChannel(channel -> {
            Check.that(exists(channel.getConnection(), queue), "there is no queue " + queue);
            String parked = from.of(queue);
            long count = exists(channel.getConnection(), parked) ? move(channel, prepare(channel, parked), queue, false) : 0;
            // Its owner may have deleted the queue that it stood in for.
            return count + (exists(channel.getConnection(), parked + STAND_IN) && !isLimited(channel.getConnection(), parked)
                    ? move(channel, parked + STAND_IN, queue, false) : 0);
        });
    }

    private interface Work {
        long run(Channel channel) throws IOException, InterruptedException, TimeoutException;
    }

    private long onChannel(Work work) throws IOException, InterruptedException {
        try (var connection = connections.createConnection(); var channel = connection.getDelegate().createChannel()) {
            channel.confirmSelect();
            return work.run(channel);
        } catch (TimeoutException e) {
            throw new IOException("RabbitMQ does not answer", e);
        }
    }

    /** Returns the queue that holds the messages of the place {@code parked}. */
    private static String prepare(Channel channel, String parked) throws IOException, InterruptedException, TimeoutException {
        if (!exists(channel.getConnection(), parked)) {
            channel.queueDeclare(parked, true, false, false, UNLIMITED);
        } else if (isLimited(channel.getConnection(), parked)) {
            Log.warningOnce(parked + " may delete messages at a delivery limit, so they are in " + parked + STAND_IN
                    + ". Delete " + parked + " when it is empty, to have it declared without a limit");
            channel.queueDeclare(parked + STAND_IN, true, false, false, UNLIMITED);
            move(channel, parked, parked + STAND_IN, true);
            return parked + STAND_IN;
        }
        return parked;
    }

    /** Moves the messages that are in a queue now, not those that come back. */
    private static long move(Channel channel, String from, String to, boolean keepsReason)
            throws IOException, InterruptedException, TimeoutException {
        long due = channel.messageCount(from);
        long count = 0;
        for (GetResponse message; count < due && (message = channel.basicGet(from, false)) != null; count++) {
            Map<String, Object> headers = message.getProps().getHeaders();
            Object reason = keepsReason && headers != null ? headers.get(Delivery.REASON_HEADER) : null;
            publish(channel, to, copy(message.getProps(), reason), message.getBody());
            channel.basicAck(message.getEnvelope().getDeliveryTag(), false);
        }
        return count;
    }

    /** Whether it is a quorum queue without further arguments. A broker says so only by refusing another declaration. */
    private static boolean isLimited(Connection connection, String queue) throws IOException {
        return exists(connection, queue) && accepts(connection, channel -> channel.queueDeclare(queue, true, false, false, QUORUM))
                && !accepts(connection, channel -> channel.queueDeclare(queue, true, false, false, UNLIMITED));
    }

    private static boolean exists(Connection connection, String queue) throws IOException {
        return accepts(connection, channel -> channel.queueDeclarePassive(queue));
    }

    private interface Declaration {
        void send(Channel channel) throws IOException;
    }

    /** A refusal closes its channel. */
    private static boolean accepts(Connection connection, Declaration declaration) throws IOException {
        Channel channel = connection.createChannel();
        try {
            declaration.send(channel);
            return true;
        } catch (IOException e) {
            if (e.getCause() instanceof ShutdownSignalException closed && closed.getReason() instanceof AMQP.Channel.Close close
                    && Set.of(AMQP.NOT_FOUND, AMQP.PRECONDITION_FAILED, AMQP.ACCESS_REFUSED).contains(close.getReplyCode())) {
                return false;
            }
            throw e;
        } finally {
            channel.abort();
        }
    }

    private static AMQP.BasicProperties dated(Message message, long queuedAtMs) {
        var properties = message.getMessageProperties();
        properties.setHeader(MessageTimes.HEADER, Long.toString(queuedAtMs));
        properties.setHeader(ROUTE_HEADER, String.join("\n", properties.getConsumerQueue(), properties.getReceivedExchange(),
                properties.getReceivedRoutingKey()));
        return new DefaultMessagePropertiesConverter().fromMessageProperties(properties, "UTF-8");
    }

    /** A copy must not expire, go to further queues, or name another user. {@code reason} may be null. */
    private static AMQP.BasicProperties copy(AMQP.BasicProperties properties, Object reason) {
        var headers = new HashMap<>(Objects.requireNonNullElse(properties.getHeaders(), Map.of()));
        headers.keySet().removeAll(Set.of("CC", "BCC", RETURNS_HEADER));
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
