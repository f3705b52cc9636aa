package hapax;

import java.util.List;

/**
 * How many keys in doubt ended in each way.
 *
 * @param completed resolved with a result or a rejection
 * @param released resolved as not having happened
 * @param unknown the lookup did not know
 * @param notDue not in doubt for long enough
 * @param changed another caller resolved it meanwhile
 * @param failed the lookup or the verdict failed; the log says why
 * @param releasedKeys those that {@code released} counts; their work has not happened, and nothing starts it again by itself
 */
public record Reconciled(
        long completed, long released, long unknown, long notDue, long changed, long failed, List<Doubt> releasedKeys) {}
