package hapax.subject;

import hapax.Reply;
import hapax.faulty.Table;
import hapax.spring.IdempotencyFilterCustomizer;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Map;
import java.util.Set;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.RequestAttribute;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RequestMethod;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.handler.MappedInterceptor;

/** The starter's subject for {@code http-cases.json}. */
@SpringBootApplication(proxyBeanMethods = false)
@RestController
public class StarterSubject {
    /** The table takes these for checks before the work. The starter can tell, so they must come before the controller. */
    private static final Set<Long> CHECKS = Set.of(401L, 403L, 405L, 413L, 428L);

    public static void main(String[] args) {
        var application = new SpringApplication(StarterSubject.class);
        application.setDefaultProperties(Map.of("server.address", "127.0.0.1", "server.port", "${PORT}",
                "spring.datasource.url", "jdbc:sqlite::memory:", "spring.main.banner-mode", "off", "logging.level.root", "warn"));
        application.run(args);
    }

    @Bean
    static IdempotencyFilterCustomizer routes() {
        return filter -> Table.addRoutes(filter.strict(false)); // The table's default.
    }

    @Bean
    static MappedInterceptor checks() {
        return new MappedInterceptor(null, new String[] {"/", "/error"}, new HandlerInterceptor() {
            @Override
            public boolean preHandle(HttpServletRequest request, HttpServletResponse response, Object handler) throws IOException {
                Reply instruction = Table.instruction(request);
                request.setAttribute("instruction", instruction);
                boolean isCheck = CHECKS.contains(instruction.number("status").orElse(0L));
                if (isCheck) {
                    Table.obey(instruction, request, response);
                }
                return !isCheck;
            }
        });
    }

    @RequestMapping(path = "/**", method = {RequestMethod.GET, RequestMethod.POST, RequestMethod.PATCH, RequestMethod.PUT,
        RequestMethod.DELETE, RequestMethod.OPTIONS})
    void handle(@RequestAttribute Reply instruction, HttpServletRequest request, HttpServletResponse response) throws IOException {
        Table.obey(instruction, request, response);
    }
}
