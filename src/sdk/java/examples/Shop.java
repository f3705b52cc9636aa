import com.fasterxml.jackson.databind.ObjectMapper;
import hapax.Answer;
import hapax.Doubt;
import hapax.NothingHappenedException;
import hapax.servlet.IdempotencyFilter;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Optional;

public class Shop {
    public static void main(String[] args) throws Exception {
        var after = Duration.ofMillis(Long.parseLong(System.getenv().getOrDefault("RECOVER_AFTER_MS", "900000")));
        var idempotency = IdempotencyFilter.builder()
                .caller(request -> request.getAttribute("merchant"))
                .route("/v1/charges", route -> route.operation("payments.charge").recover(after, Shop::askBank))
                .build();
        Server.run((classes, context) -> {
            context.addFilter("authentication", Server::authenticate).addMappingForUrlPatterns(null, true, "/*");
            context.addFilter("idempotency", idempotency)
                    .addMappingForUrlPatterns(EnumSet.of(DispatcherType.REQUEST, DispatcherType.ASYNC), true, "/*");
            context.addServlet("charges", Server.onPost((request, response) -> {
                String charge = Bank.charge(request.getInputStream().readAllBytes());
                response.setStatus(201);
                response.setContentType("application/json;charset=UTF-8");
                response.getWriter().write(charge);
            })).addMapping("/v1/charges");
        });
    }

    static Optional<Answer> askBank(HttpServletRequest request, Doubt doubt) throws IOException {
        String order = new ObjectMapper().readTree(request.getInputStream()).required("order").asText();
        String charge = Bank.find(order).orElseThrow(() -> new NothingHappenedException("the bank has no such charge"));
        return Optional.of(Answer.json(201, charge));
    }
}
