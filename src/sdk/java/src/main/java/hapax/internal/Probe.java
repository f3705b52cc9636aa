package hapax.internal;

import hapax.Reply;
import java.util.Map;

/** Lets a test stop a flow at each place where its process could die or freeze. */
public interface Probe {
    /** That of a flow outside such a test. */
    Probe NONE = place -> {};

    /** Stands for the death of the process: the attempt sends nothing more. */
    final class Crashed extends Error {
        private static final long serialVersionUID = 1;

        public Crashed(String place) {
            super("the test has let the flow crash " + place);
        }
    }

    /** May block, or throw {@link Crashed}. */
    void reach(String place);

    /** An attempt begins. */
    default void granted(Lease lease, Map<String, Object> claim) {}

    /** A step that is no read has this end. It is null while the step is about to run. */
    default void noteStep(String name, Reply end) {}
}
