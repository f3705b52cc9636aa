package hapax;

import java.sql.Connection;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;

/** The hold that running work has on its claim. Threads can share it. */
public interface Execution {
    Key key();

    /** Increases with each grant of the key, so a database can refuse a lower one. It is 0 if the policy does not enforce. */
    long token();

    /** The idempotency key to give to a provider: a UUID that is the same for each attempt, and in a {@link Doubt}. */
    default String stepKey() {
        throw new UnsupportedOperationException("this execution has no step key");
    }

    /** That of {@link Once#transaction}. The work must not commit it or roll it back. */
    default Connection connection() {
        throw new IllegalStateException("only work with the option transaction has a connection");
    }

    /** Counts from 1. */
    long attempt();

    /** Whether an earlier attempt may have had its effect: look before repeating it. */
    boolean hasPriorMark();

    /** That of the claim; empty for a plain key. */
    OptionalLong revision();

    /** The highest revision that has succeeded, if one has. */
    OptionalLong previous();

    /** The amount that the claim names, such as {@code 12.34EUR}. */
    Optional<String> value();

    /** Where an earlier attempt got to. */
    Optional<Stored> lastCheckpoint();

    /**
     * Stores up to 4 KiB from which a later attempt can continue. If it throws {@link HapaxException}, stop the work.
     *
     * @throws IllegalStateException on a route with {@code onlyFlows}, whose checkpoint names the request's flows
     */
    void checkpoint(Object point);

    /** Records that the effect may happen from here on. If it throws {@link HapaxException}, stop the work. */
    void mark();

    /** Whether the lease is over, so that the work must stop. */
    boolean isLost();

    /** Waits until the lease is over or the work has ended. Returns false after the timeout. */
    boolean awaitLost(Duration timeout) throws InterruptedException;
}
