package hapax.spring;

import hapax.HapaxClient;
import java.time.Duration;
import java.util.List;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.event.ContextClosedEvent;

/** Waits for running work and its outcomes: after servers, listeners and executors have stopped, and before pools close. */
final class GracefulStop implements SmartLifecycle, ApplicationListener<ContextClosedEvent> {
    private final List<HapaxClient> clients;
    private final Duration timeout;
    private final ApplicationContext context;
    private volatile boolean isClosing;

    GracefulStop(List<HapaxClient> clients, Duration timeout, ApplicationContext context) {
        this.clients = clients;
        this.timeout = timeout;
        this.context = context;
    }

    @Override
    public void onApplicationEvent(ContextClosedEvent event) {
        isClosing |= event.getApplicationContext() == context;
    }

    @Override
    public boolean supportsAsyncExecution() {
        return false;
    }

    /** A context that is only stopped may start again, and a closed client cannot. */
    @Override
    public void stop() {
        if (isClosing) {
            clients.forEach(client -> client.close(timeout));
        }
    }

    @Override
    public void start() {
        // A client connects when it is used.
    }

    @Override
    public boolean isRunning() {
        return true;
    }

    @Override
    public int getPhase() {
        return -1;
    }
}
