package hapax.internal;

import java.util.concurrent.atomic.AtomicReference;

/** What a framework reports of a protected request's handler. The filter keeps it in a request attribute. */
public final class Progress {
    public static final String ATTRIBUTE = Progress.class.getName();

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
