package hapax.queues;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.GetResponse;
import hapax.spring.ParkedMessages.Place;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.springframework.amqp.core.AmqpAdmin;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.rabbit.connection.ConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.context.ApplicationContext;

/** Creates, writes and reads queues. */
record RabbitDesk(ApplicationContext context) implements Desk.Broker {
    @Override
    public Object ask(String verb, String name, List<String> texts) throws Exception {
        return switch (verb) {
            case "create" -> context.getBean(AmqpAdmin.class)
                    .declareQueue(new Queue(name, true, false, false, Map.of("x-queue-type", texts.get(0))));
            case "send" -> {
                texts.forEach(text -> context.getBean(RabbitTemplate.class).convertAndSend(name, text));
                yield texts.size();
            }
            case "parked" -> look(name);
            default -> throw new IllegalArgumentException(verb);
        };
    }

    /** As a person does: it gets all parked messages, and puts them back. */
    private List<String> look(String name) throws Exception {
        var texts = new ArrayList<String>();
        try (var connection = context.getBean(ConnectionFactory.class).createConnection();
                var channel = connection.getDelegate().createChannel()) {
            for (Place place : Place.values()) {
                // RabbitMQ 3 shows a new quorum queue before it runs, and closes the connection that gets from it then.
                var queue = context.getBean(AmqpAdmin.class).getQueueInfo(place.of(name));
                if (queue != null && queue.getMessageCount() > 0) {
                    for (GetResponse message; (message = channel.basicGet(place.of(name), false)) != null;) {
                        texts.add(new String(message.getBody(), UTF_8));
                    }
                }
            }
        }
        return texts;
    }
}
