package hapax.subject;

import hapax.faulty.Table;
import hapax.spring.IdempotencyFilterCustomizer;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RequestMethod;
import org.springframework.web.bind.annotation.RestController;

/** The starter's subject for {@code http-cases.json}. */
@SpringBootApplication(proxyBeanMethods = false)
@RestController
public class StarterSubject {
    public static void main(String[] args) {
        var application = new SpringApplication(StarterSubject.class);
        application.setDefaultProperties(Map.of("server.address", "127.0.0.1", "server.port", "${PORT}",
                "spring.datasource.url", "jdbc:sqlite::memory:", "spring.main.banner-mode", "off", "logging.level.root", "warn"));
        application.run(args);
    }

    @Bean
    static IdempotencyFilterCustomizer routes() {
        return Table::addRoutes;
    }

    @RequestMapping(path = "/**", method = {RequestMethod.GET, RequestMethod.POST, RequestMethod.PATCH, RequestMethod.PUT,
        RequestMethod.DELETE, RequestMethod.OPTIONS})
    void handle(HttpServletRequest request, HttpServletResponse response) throws IOException {
        if (!request.getRequestURI().equals("/") && request.getDispatcherType() == DispatcherType.REQUEST) {
            Table.obey(Table.instruction(request), request, response); // At /, the harness asks whether the subject serves.
        }
    }
}
