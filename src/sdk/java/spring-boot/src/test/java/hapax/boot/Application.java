package hapax.boot;

import hapax.HapaxClient;
import hapax.servlet.IdempotencyFilter;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.access.intercept.AuthorizationFilter;
import org.springframework.security.web.authentication.HttpStatusEntryPoint;
import org.springframework.stereotype.Controller;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.ResponseBody;
import org.springframework.web.filter.OncePerRequestFilter;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.ModelAndView;
import org.springframework.web.servlet.handler.MappedInterceptor;

/** A service with a token filter, and the filter as the guide registers it. */
@SpringBootApplication(proxyBeanMethods = false)
@Controller
@RequestMapping("/shop")
class Application {
    static final Map<String, Integer> CHARGES = new ConcurrentHashMap<>();

    static final class Merchant {}

    record Claims(String subject) {}

    /** It sets the user for one dispatch only. */
    static final class TokenFilter extends OncePerRequestFilter {
        @Override
        protected void doFilterInternal(HttpServletRequest request, HttpServletResponse response, FilterChain chain)
                throws ServletException, IOException {
            Object principal = switch (request.getHeader("X-Token")) {
                case "object" -> new Merchant();
                case "record" -> new Claims("m-1");
                default -> "m-1";
            };
            SecurityContextHolder.getContext()
                    .setAuthentication(new UsernamePasswordAuthenticationToken(principal, null, List.of()));
            chain.doFilter(request, response);
        }
    }

    @Bean
    SecurityFilterChain security(HttpSecurity http) throws Exception {
        return http.csrf(csrf -> csrf.disable()).addFilterBefore(new TokenFilter(), AuthorizationFilter.class)
                .exceptionHandling(errors -> errors.authenticationEntryPoint(new HttpStatusEntryPoint(HttpStatus.UNAUTHORIZED)))
                .authorizeHttpRequests(requests -> requests.dispatcherTypeMatchers(DispatcherType.ERROR).permitAll()
                        .requestMatchers("/*/permitted").permitAll().requestMatchers("/*/secret").denyAll()
                        .anyRequest().authenticated())
                .build();
    }

    @Bean
    FilterRegistrationBean<IdempotencyFilter> idempotency(HapaxClient client) {
        var filter = IdempotencyFilter.builder().client(client).caller(HttpServletRequest::getRemoteUser).build();
        var registration = new FilterRegistrationBean<>(filter);
        registration.setDispatcherTypes(DispatcherType.REQUEST, DispatcherType.ASYNC);
        return registration;
    }

    /** As one that commits would fail: after the response is written and flushed. */
    @Bean
    MappedInterceptor failing() {
        return new MappedInterceptor(new String[] {"/*/intercepted"}, new HandlerInterceptor() {
            @Override
            public void postHandle(HttpServletRequest request, HttpServletResponse response, Object handler, ModelAndView view) {
                throw new ResponseStatusException(HttpStatus.CONFLICT);
            }
        });
    }

    @PostMapping({"/charges", "/intercepted"})
    ResponseEntity<String> charge(@RequestHeader("Idempotency-Key") String key) {
        CHARGES.merge(key, 1, Integer::sum);
        return ResponseEntity.status(201).body("paid");
    }

    @PostMapping({"/async", "/permitted"})
    CompletableFuture<ResponseEntity<String>> chargeLater(@RequestHeader("Idempotency-Key") String key) {
        return CompletableFuture.supplyAsync(() -> charge(key));
    }

    @PostMapping("/forward")
    String chargeAndForward(@RequestHeader("Idempotency-Key") String key, HttpServletRequest request) {
        charge(key);
        return "forward:" + request.getQueryString();
    }

    @PostMapping("/receipt")
    @ResponseBody
    String receipt() {
        return "receipt";
    }
}
