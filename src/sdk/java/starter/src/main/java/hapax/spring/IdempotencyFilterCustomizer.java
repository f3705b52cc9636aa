package hapax.spring;

import hapax.servlet.FilterBuilder;

/** A bean that sets options of the filter for {@code Idempotency-Key}. Each route that it adds is protected. */
@FunctionalInterface
public interface IdempotencyFilterCustomizer {
    void customize(FilterBuilder filter);
}
