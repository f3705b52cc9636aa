package hapax.faulty;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.servlet.IdempotencyFilter;
import hapax.spring.IdempotencyFilterCustomizer;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.List;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ControllerAdvice;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.context.request.async.DeferredResult;
import org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody;

/** The faulty shop of Spring Boot, on SQLite in a file: with the plain filter, or with the profile {@code starter}. */
@SpringBootApplication(proxyBeanMethods = false)
@RestController
public class SpringShop {
    private final Orders orders;

    SpringShop(Orders orders) {
        this.orders = orders;
    }

    public static void main(String[] args) {
        var application = new SpringApplication(SpringShop.class);
        application.setDefaultProperties(Map.of("server.address", "127.0.0.1", "server.port", "${PORT}",
                "spring.datasource.url", "jdbc:sqlite:${java.io.tmpdir}/orders.db?foreign_keys=on&busy_timeout=60000",
                "spring.transaction.rollback-on-commit-failure", true, "spring.mvc.async.request-timeout", "5m",
                "spring.main.banner-mode", "off", "logging.level.root", "warn"));
        application.run(args);
    }

    @Bean
    FilterRegistrationBean<Hook> hook() {
        var registration = new FilterRegistrationBean<>(new Hook());
        registration.setOrder(0);
        return registration;
    }

    @Bean
    @Profile("starter")
    static IdempotencyFilterCustomizer routes() {
        return filter -> filter.oneCaller().route("/{*rest}", route -> {});
    }

    @Bean
    @Profile("!starter")
    FilterRegistrationBean<IdempotencyFilter> idempotency() {
        var registration = new FilterRegistrationBean<>(Order.filter());
        registration.setDispatcherTypes(DispatcherType.REQUEST, DispatcherType.ASYNC);
        return registration;
    }

    @PostMapping("/orders")
    ResponseEntity<String> order(HttpServletRequest request) {
        return place(Order.of(request));
    }

    @PostMapping("/timed/orders")
    DeferredResult<ResponseEntity<String>> timedOrder(HttpServletRequest request) {
        Order order = Order.of(request);
        var result = new DeferredResult<ResponseEntity<String>>(1000L);
        new Thread(() -> result.setResult(place(order))).start();
        return result;
    }

    @PostMapping("/streamed/orders")
    StreamingResponseBody streamedOrder(HttpServletRequest request, HttpServletResponse response) {
        Order order = Order.of(request);
        response.setContentType("text/event-stream");
        return out -> {
            out.write("data: start\n\n".getBytes(UTF_8));
            out.flush();
            orders.placeInStream(order);
            out.write("data: paid\n\n".getBytes(UTF_8));
        };
    }

    private ResponseEntity<String> place(Order order) {
        try {
            orders.place(order);
        } catch (Order.Returned e) {
            return ResponseEntity.status(e.status).build();
        }
        new Thread(() -> order.at("answered")).start();
        return ResponseEntity.status(201).body("paid");
    }

    @GetMapping("/rows/{order}")
    Map<String, Long> rows(@PathVariable String order) {
        return Map.of("rows", orders.rows(order));
    }

    @GetMapping("/places")
    List<String> places() {
        return List.of("before", "after", "commit", "hook", "stream-before", "stream-after", "answered");
    }

    @ControllerAdvice
    static class Errors {
        @ExceptionHandler
        ResponseEntity<String> refuse(Order.Refused refused) {
            return ResponseEntity.status(refused.status).body("refused");
        }
    }
}
