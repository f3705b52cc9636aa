package hapax;

import hapax.internal.Address;
import hapax.internal.Check;
import hapax.internal.Log;
import java.util.Collection;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * Finishes the flows that their callers have left, in threads of this process. Any number of workers may run beside each other.
 * It serves the tenant of each flow's client, and those below it. Close it before those clients.
 */
public final class Worker implements AutoCloseable {
    private static final int CONCURRENCY = 8;
    private static final long POLL_INTERVAL_MS = 500;

    private final List<Flow<?, ?>> flows;
    private final int concurrency;
    private final Semaphore slots;
    private final CountDownLatch stopping = new CountDownLatch(1);
    private final CountDownLatch stopped = new CountDownLatch(1);
    private final ThreadFactory threads =
            Thread.ofPlatform().name("hapax-worker").daemon().inheritInheritableThreadLocals(false).factory();

    private Worker(Collection<? extends Flow<?, ?>> flows, int concurrency) {
        Check.that(concurrency >= 1, "concurrency must be 1 or more");
        Check.that(flows.stream().map(flow -> List.of(flow.client().tenant(), flow.operation())).distinct().count() == flows.size(),
                "two flows have one operation, so a worker could not tell their records apart");
        this.flows = List.copyOf(flows);
        this.concurrency = concurrency;
        slots = new Semaphore(concurrency);
    }

    /** Returns at once. It runs up to 8 flows at a time. */
    public static Worker start(Flow<?, ?>... flows) {
        return start(List.of(flows), CONCURRENCY);
    }

    /** The same, for up to {@code concurrency} flows at a time. */
    public static Worker start(Collection<? extends Flow<?, ?>> flows, int concurrency) {
        var worker = new Worker(flows, concurrency);
        worker.threads.newThread(worker::serve).start();
        return worker;
    }

    /** Lets running steps end, and waits for that, or for an interrupt. Their flows are left to other workers. */
    @Override
    public void close() {
        stopping.countDown();
        try {
            stopped.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean isStopping() {
        return stopping.getCount() == 0;
    }

    private void serve() {
        var lastFailures = new HashMap<Flow<?, ?>, String>();
        try {
            do {
                for (Flow<?, ?> flow : flows) {
                    try {
                        takeDue(flow);
                        lastFailures.remove(flow);
                    } catch (RuntimeException e) {
                        if (!e.toString().equals(lastFailures.put(flow, e.toString()))) {
                            Log.error("a worker cannot list the unfinished flows of " + flow.operation() + ": " + e);
                        }
                    }
                }
            } while (!stopping.await(POLL_INTERVAL_MS, TimeUnit.MILLISECONDS));
        } catch (InterruptedException e) {
            stopping.countDown();
        } finally {
            slots.acquireUninterruptibly(concurrency);
            stopped.countDown();
        }
    }

    private void takeDue(Flow<?, ?> flow) throws InterruptedException {
        if (isStopping() || flow.isProbed()) {
            return;
        }
        Iterator<Row> due = flow.client().rows("/v1/flows", Map.of("operation", flow.operation(), "due", "true")).iterator();
        while (!isStopping() && due.hasNext()) {
            Row row = due.next();
            slots.acquire();
            try {
                threads.newThread(() -> resume(flow, row)).start();
            } catch (OutOfMemoryError noThread) {
                slots.release();
                throw new IllegalStateException("no thread could be started", noThread);
            }
        }
    }

    private void resume(Flow<?, ?> flow, Row row) {
        String subject = "the flow " + new Address(row.tenant(), row.operation(), row.key(), null);
        try {
            if (!isStopping()) {
                flow.resume(row, this::isStopping);
            }
        } catch (RejectedException ended) {
            // Its refusal is recorded for its caller.
        } catch (InFlightException | InDoubtException e) {
            Log.warning(subject + ": " + e.getMessage(), e.getCause());
        } catch (RuntimeException | Error e) {
            if (!(e instanceof HapaxException refused && refused.reply().is("changed"))) { // Another worker was first.
                Log.error(subject + " was not resumed", e);
            }
        } finally {
            slots.release();
        }
    }
}
