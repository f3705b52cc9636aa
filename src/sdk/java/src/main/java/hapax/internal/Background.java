package hapax.internal;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The SDK's threads. They end when idle, and are its own, so that a busy pool of the application cannot delay a renewal. */
public final class Background {
    private static final ExecutorService WORKERS = Executors.newCachedThreadPool(Background::daemon);
    private static final ScheduledThreadPoolExecutor TIMER = pool(1);

    private Background() {}

    public static void run(Runnable task) {
        WORKERS.execute(task);
    }

    static Future<?> after(long delayMs, Runnable task) {
        return TIMER.schedule(() -> run(task), delayMs, TimeUnit.MILLISECONDS);
    }

    static ScheduledThreadPoolExecutor pool(int threadsMax) {
        var pool = new ScheduledThreadPoolExecutor(threadsMax, Background::daemon);
        pool.setRemoveOnCancelPolicy(true);
        pool.setKeepAliveTime(1, TimeUnit.MINUTES);
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    private static Thread daemon(Runnable task) {
        var thread = new Thread(null, task, "hapax", 0, false);
        thread.setDaemon(true);
        return thread;
    }
}
