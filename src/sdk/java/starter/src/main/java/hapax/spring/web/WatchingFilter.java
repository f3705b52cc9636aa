package hapax.spring.web;

import hapax.internal.Progress;
import hapax.servlet.IdempotencyFilter;
import hapax.spring.transaction.Watch;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.concurrent.Callable;
import org.springframework.web.context.request.NativeWebRequest;
import org.springframework.web.context.request.async.CallableProcessingInterceptor;
import org.springframework.web.context.request.async.WebAsyncUtils;
import org.springframework.web.filter.OncePerRequestFilter;

/** The SDK's filter, which also hears how the transactions of a request and of its {@link Callable} have ended. */
final class WatchingFilter extends OncePerRequestFilter {
    private final IdempotencyFilter filter;

    WatchingFilter(IdempotencyFilter filter) {
        this.filter = filter;
    }

    @Override
    protected boolean shouldNotFilterAsyncDispatch() {
        return false;
    }

    @Override
    protected void doFilterInternal(HttpServletRequest request, HttpServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        filter.doFilter(request, response, (in, out) -> watch(in, out, chain));
    }

    private static void watch(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        if (!(request.getAttribute(Progress.ATTRIBUTE) instanceof Progress progress)) {
            chain.doFilter(request, response);
            return;
        }
        WebAsyncUtils.getAsyncManager(request).registerCallableInterceptor(OfCallable.class, new OfCallable(new Watch(), progress));

        var watch = new Watch();
        watch.open();
        try {
            chain.doFilter(request, response);
        } finally {
            report(watch, progress);
        }
    }

    private static void report(Watch watch, Progress progress) {
        watch.close();
        progress.transactions(watch.mayHaveCommitted(null), watch.lacksCommit());
    }

    private record OfCallable(Watch watch, Progress progress) implements CallableProcessingInterceptor {
        @Override
        public <T> void preProcess(NativeWebRequest request, Callable<T> task) {
            watch.open();
        }

        @Override
        public <T> void postProcess(NativeWebRequest request, Callable<T> task, Object result) {
            report(watch, progress);
        }
    }
}
