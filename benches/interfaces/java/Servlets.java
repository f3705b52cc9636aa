import com.fasterxml.jackson.databind.ObjectMapper;
import hapax.servlet.IdempotencyFilter;
import jakarta.servlet.DispatcherType;
import java.util.EnumSet;

/** Answers with the order, and has the filter if {@code PROTECTED} is set. {@code Server} is that of the examples. */
public final class Servlets {
    private Servlets() {}

    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        Server.run((_, context) -> {
            if (System.getenv("PROTECTED") != null) {
                var filter = IdempotencyFilter.builder().caller(_ -> "m-1")
                        .route("/charges", it -> it.operation("payments.charge"));
                context.addFilter("idempotency", filter.build())
                        .addMappingForUrlPatterns(EnumSet.of(DispatcherType.REQUEST, DispatcherType.ASYNC), true, "/*");
            }
            context.addServlet("charges", Server.onPost((request, response) -> {
                response.setStatus(201);
                response.setContentType("application/json");
                response.getOutputStream().write(json.writeValueAsBytes(json.readTree(request.getInputStream())));
            })).addMapping("/charges");
        });
    }
}
