package hapax.spring;

import hapax.HapaxClient;
import java.time.Duration;
import java.util.List;
import org.springframework.context.SmartLifecycle;

/**
 * Waits for running work and its outcomes: after servers and listeners have stopped, and before pools close. It closes no client,
 * since an executor's queue and a bean's last step come later still.
 */
record GracefulStop(List<HapaxClient> clients, Duration timeout) implements SmartLifecycle {
    @Override
    public void stop() {
        clients.forEach(client -> client.core().obligations().await(timeout.toMillis()));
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
