package hapax.faulty;

import jakarta.servlet.AsyncEvent;
import jakarta.servlet.AsyncListener;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;

/** The place {@code hook}: a filter outside of ours, which acts after the handler. */
final class Hook implements Filter {
    private static final int TIMEOUT_MS = 1000;

    @Override
    public void doFilter(ServletRequest in, ServletResponse out, FilterChain chain) throws IOException, ServletException {
        var request = (HttpServletRequest) in;
        var response = (HttpServletResponse) out;
        chain.doFilter(request, response);
        if (!request.getMethod().equals("POST")) {
            return;
        }

        Order order = Order.of(request);
        if (request.isAsyncStarted()) {
            request.getAsyncContext().addListener(new AtCompletion(order));
            return;
        }
        try {
            order.at("hook");
        } catch (Order.Refused e) {
            response.setStatus(e.status);
        } catch (Order.Returned e) {
            response.setStatus(e.status);
        }
    }

    private record AtCompletion(Order order) implements AsyncListener {
        @Override
        public void onComplete(AsyncEvent event) {
            order.at("hook", TIMEOUT_MS);
        }

        @Override
        public void onTimeout(AsyncEvent event) {}

        @Override
        public void onError(AsyncEvent event) {}

        @Override
        public void onStartAsync(AsyncEvent event) {}
    }
}
