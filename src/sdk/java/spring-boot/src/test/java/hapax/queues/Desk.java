package hapax.queues;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpServer;
import hapax.internal.Json;
import hapax.spring.ParkedMessages;
import hapax.spring.ParkedMessages.Place;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.Executors;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ApplicationContext;

/** The producer and operator of the consumers' checks: {@code /BROKER/VERB/NAME}, with a list of texts as the body. */
@EnableAutoConfiguration
public class Desk {
    /** What the starter's {@link ParkedMessages} lacks. */
    interface Broker {
        Object ask(String verb, String name, List<String> texts) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        var context = Payments.app(Desk.class).run();
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))), 0);
        server.setExecutor(Executors.newCachedThreadPool());
        server.createContext("/", exchange -> {
            Object answer;
            int status = 200;
            try {
                String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
                answer = ask(context, exchange.getRequestURI().getPath().split("/"), body);
            } catch (Exception e) {
                answer = e.getCause() == null ? e.toString() : e + ": " + e.getCause();
                status = 500;
            }
            try (exchange) {
                exchange.sendResponseHeaders(status, 0);
                exchange.getResponseBody().write(Json.write(answer).getBytes(UTF_8));
            }
        });
        server.start();
    }

    @SuppressWarnings("unchecked")
    private static Object ask(ApplicationContext context, String[] path, String body) throws Exception {
        Broker broker = path[1].equals("kafka") ? new KafkaDesk(System.getenv("KAFKA")) : new RabbitDesk(context);
        var parked = context.getBean(path[1] + "ParkedMessages", ParkedMessages.class);
        return switch (path[2]) {
            case "resend" -> parked.resend(path[3]);
            case "review" -> parked.resend(path[3], Place.REVIEW);
            default -> broker.ask(path[2], path[3], (List<String>) Json.parse(body));
        };
    }
}
