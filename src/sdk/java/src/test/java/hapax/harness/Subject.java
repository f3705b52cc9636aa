package hapax.harness;

import hapax.faulty.Table;
import hapax.servlet.FilterBuilder;
import hapax.servlet.IdempotencyFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;

/** The application that {@code src/sdk/check-frameworks} runs {@code http-cases.json} against. */
public final class Subject {
    private Subject() {}

    public static void main(String[] args) throws Exception {
        FilterBuilder filter = IdempotencyFilter.builder();
        Table.addRoutes(filter);
        new App(Integer.parseInt(System.getenv("PORT")), App.DISPATCHES, Subject::handle, filter.build()).await();
    }

    private static void handle(HttpServletRequest request, HttpServletResponse response) throws IOException {
        if (!request.getRequestURI().equals("/")) { // There, the harness asks whether the subject serves.
            Table.obey(Table.instruction(request), request, response);
        }
    }
}
