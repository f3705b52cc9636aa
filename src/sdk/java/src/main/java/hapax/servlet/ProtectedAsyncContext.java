package hapax.servlet;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.AsyncListener;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;

/** Ends the claim and sends the buffered response before the container completes the request. */
record ProtectedAsyncContext(AsyncContext context, Exchange exchange) implements AsyncContext {
    @Override
    public void complete() {
        try {
            exchange.finish();
        } finally {
            context.complete();
        }
    }

    @Override
    public void start(Runnable task) {
        context.start(() -> exchange.runTask(task));
    }

    @Override
    public ServletRequest getRequest() {
        return context.getRequest();
    }

    @Override
    public ServletResponse getResponse() {
        return context.getResponse();
    }

    @Override
    public boolean hasOriginalRequestAndResponse() {
        return context.hasOriginalRequestAndResponse();
    }

    @Override
    public void dispatch() {
        exchange.leave();
        context.dispatch();
    }

    @Override
    public void dispatch(String path) {
        exchange.leave();
        context.dispatch(path);
    }

    @Override
    public void dispatch(ServletContext other, String path) {
        exchange.leave();
        context.dispatch(other, path);
    }

    @Override
    public void addListener(AsyncListener listener) {
        context.addListener(listener);
    }

    @Override
    public void addListener(AsyncListener listener, ServletRequest request, ServletResponse response) {
        context.addListener(listener, request, response);
    }

    @Override
    public <T extends AsyncListener> T createListener(Class<T> type) throws ServletException {
        return context.createListener(type);
    }

    @Override
    public void setTimeout(long timeout) {
        context.setTimeout(timeout);
    }

    @Override
    public long getTimeout() {
        return context.getTimeout();
    }
}
