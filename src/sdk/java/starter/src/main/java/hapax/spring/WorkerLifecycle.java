package hapax.spring;

import hapax.Flow;
import hapax.Worker;
import hapax.internal.Background;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.context.SmartLifecycle;

/** Runs a worker while the application runs, if that has flows. */
final class WorkerLifecycle implements SmartLifecycle {
    private final ObjectProvider<Flow<?, ?>> flows;
    private volatile Worker worker;

    WorkerLifecycle(ObjectProvider<Flow<?, ?>> flows) {
        this.flows = flows;
    }

    @Override
    public void start() {
        Flow<?, ?>[] all = flows.stream().toArray(Flow<?, ?>[]::new);
        worker = all.length == 0 ? null : Worker.start(all);
    }

    @Override
    public void stop() {
        Worker running = worker;
        if (running != null) {
            running.close();
            worker = null;
        }
    }

    /** In another thread, so that Spring's timeout for a phase bounds the wait for a long step. */
    @Override
    public void stop(Runnable done) {
        Background.run(() -> {
            stop();
            done.run();
        });
    }

    @Override
    public boolean isRunning() {
        return worker != null;
    }
}
