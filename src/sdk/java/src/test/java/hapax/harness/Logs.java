package hapax.harness;

import hapax.internal.Log;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;

/** What the SDK logs while this is open, as if the process had logged nothing before. */
public final class Logs implements AutoCloseable {
    private final Logger logger = Logger.getLogger("hapax");
    private final List<String> messages = new CopyOnWriteArrayList<>();

    public Logs() throws ReflectiveOperationException {
        var logged = Log.class.getDeclaredField("LOGGED");
        logged.setAccessible(true);
        ((Set<?>) logged.get(null)).clear();
        logger.setFilter(entry -> messages.add(entry.getMessage()));
    }

    public long count(String words) {
        return messages.stream().filter(message -> message.contains(words)).count();
    }

    @Override
    public void close() {
        logger.setFilter(null);
    }
}
