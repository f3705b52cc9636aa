package hapax.spring;

import hapax.Execution;
import hapax.spring.method.Invocation;

/** Gives an {@link Idempotent} method its fencing token and checkpoints. */
public final class CurrentExecution {
    private CurrentExecution() {}

    /** That of the innermost such method in this thread. Throws {@link IllegalStateException} if there is none. */
    public static Execution get() {
        return Invocation.execution().orElseThrow(() -> new IllegalStateException(
                "no @Idempotent method runs in this thread: call it through its bean, not through this"));
    }
}
