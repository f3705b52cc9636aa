package hapax.internal;

import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;

/** What a framework reports of a protected request's handler. The filter keeps it in a request attribute. */
public final class Progress {
    public static final String ATTRIBUTE = Progress.class.getName();

    private static final ThreadLocal<Progress> CURRENT = new ThreadLocal<>();

    /** A handler only moves forwards. */
    public enum Stage {
        /** No framework reports. */
        UNKNOWN,
        /** Its body has not been entered, and that would be reported. */
        WAITING,
        /** Its body may have been entered. */
        ENTERED,
        /** Its work is over. */
        RETURNED
    }

    private final AtomicReference<Stage> stage = new AtomicReference<>(Stage.UNKNOWN);
    private volatile boolean mayHaveCommitted;
    private volatile boolean lacksCommit;
    private volatile boolean hasClaimed;
    private volatile RequestFlows flows;

    /** Declares that the handler has no effect outside its flows. */
    public void onlyFlows(RequestFlows ofRequest) {
        flows = ofRequest;
    }

    /** Those of this thread's request, if its route has {@code onlyFlows}. */
    public static Optional<RequestFlows> currentFlows() {
        return Optional.ofNullable(CURRENT.get()).map(current -> current.flows);
    }

    /** Makes this the request of the thread, and returns the step that undoes that. */
    public Runnable enterThread() {
        Progress outer = CURRENT.get();
        CURRENT.set(this);
        return outer == null ? CURRENT::remove : () -> CURRENT.set(outer);
    }

    /** Called before each claim of the application. */
    public static void noteClaim() {
        Progress current = CURRENT.get();
        if (current != null) {
            current.hasClaimed = true;
        }
    }

    /** Whether the handler has claimed a key of its own, so that its work has begun. */
    public boolean hasClaimed() {
        return hasClaimed;
    }

    public void reach(Stage next) {
        stage.updateAndGet(last -> last.compareTo(next) < 0 ? next : last);
    }

    public Stage stage() {
        return stage.get();
    }

    /** Notes whether any transaction of the handler may have committed, and whether one has ended without its commit. */
    public void transactions(boolean anyMayHaveCommitted, boolean anyLacksCommit) {
        mayHaveCommitted |= anyMayHaveCommitted;
        lacksCommit |= anyLacksCommit;
    }

    public boolean mayHaveCommitted() {
        return mayHaveCommitted;
    }

    public boolean lacksCommit() {
        return lacksCommit;
    }
}
