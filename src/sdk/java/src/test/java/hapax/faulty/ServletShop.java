package hapax.faulty;

import hapax.harness.App;
import hapax.internal.Json;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * The faulty shop of a plain servlet. A filter commits its transaction after the handler has written the response. An embedded
 * Tomcat has no graceful stop, so only the SDK's own hook delays the exit.
 */
public final class ServletShop {
    private static final List<String> PLACES =
            List.of("before", "after", "commit", "hook", "stream-before", "stream-after", "answered");
    private static final String OPEN_TRANSACTION = "transaction";

    private ServletShop() {}

    public static void main(String[] args) throws Exception {
        new App(Integer.parseInt(System.getenv("PORT")), EnumSet.of(DispatcherType.REQUEST), ServletShop::handle,
                new Hook(), Order.filter(), ServletShop::transact).await();
    }

    /** Also the application's error handler. */
    private static void transact(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        try {
            chain.doFilter(request, response);
            if (request.getAttribute(OPEN_TRANSACTION) instanceof Order order) {
                commit(order);
            }
        } catch (ServletException | Order.Refused e) {
            if (!((e instanceof ServletException ? e.getCause() : e) instanceof Order.Refused refused)) {
                throw e;
            }
            ((HttpServletResponse) response).sendError(refused.status);
        }
    }

    private static void handle(HttpServletRequest request, HttpServletResponse response) throws IOException {
        String path = request.getRequestURI();
        if (request.getMethod().equals("GET")) {
            response.getWriter().print(Json.write(path.equals("/places") ? PLACES : Order.call("SCRIPT", path, null, 0).members()));
        } else if (path.equals("/streamed/orders")) {
            stream(Order.of(request), response);
        } else if (path.equals("/timed/orders")) {
            placeWithTimeout(Order.of(request), request.startAsync());
        } else {
            try {
                place(Order.of(request), "before", "after");
                request.setAttribute(OPEN_TRANSACTION, Order.of(request));
                respond(response);
            } catch (Order.Returned e) {
                response.setStatus(e.status);
            }
        }
    }

    private static void placeWithTimeout(Order order, AsyncContext context) {
        context.setTimeout(1000);
        CompletableFuture.runAsync(() -> {
            place(order, "before", "after");
            commit(order);
            respond((HttpServletResponse) context.getResponse());
            context.complete();
        }, task -> new Thread(task).start());
    }

    private static void stream(Order order, HttpServletResponse response) throws IOException {
        response.setContentType("text/event-stream");
        response.getWriter().print("data: start\n\n");
        response.flushBuffer();
        place(order, "stream-before", "stream-after");
        Order.call("SCRIPT", "/commit", Map.of("order", order.name()), 0);
        response.getWriter().print("data: paid\n\n");
    }

    private static void place(Order order, String before, String after) {
        order.at(before);
        order.charge();
        Order.call("SCRIPT", "/insert", Map.of("order", order.name()), 0);
        order.at(after);
    }

    private static void commit(Order order) {
        Order.call("SCRIPT", "/commit", Map.of("order", order.name(), "violate", order.at("commit")), 0);
        new Thread(() -> order.at("answered")).start();
    }

    private static void respond(HttpServletResponse response) {
        try {
            response.setStatus(201);
            response.getWriter().print("paid");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
