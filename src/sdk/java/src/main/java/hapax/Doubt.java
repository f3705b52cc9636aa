package hapax;

import java.time.Instant;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * An attempt that may or may not have had its effect.
 *
 * @param since when the doubt began, in the cluster's time
 * @param revision empty for a plain key
 * @param checkpoint the last one; only for {@code recover}
 * @param label only for {@code reconcile}, like {@code value} and {@code releaseReason}
 * @param stepKey what {@link Execution#stepKey} gave the work
 */
public record Doubt(String tenant, String operation, Key key, long token, long attempt, Instant since, OptionalLong revision,
        Optional<Stored> checkpoint, Optional<String> label, Optional<String> value, Optional<String> releaseReason,
        String stepKey) {}
