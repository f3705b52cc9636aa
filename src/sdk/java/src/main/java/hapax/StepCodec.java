package hapax;

import static java.util.Objects.requireNonNullElse;

import hapax.internal.Address;
import hapax.internal.Core;
import hapax.internal.Ends;
import hapax.internal.Failures;
import hapax.internal.Lazy;
import hapax.internal.Result;
import hapax.internal.Text;
import java.lang.reflect.Type;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/** Makes the {@link Ends} of one step of what its work returns or throws. */
record StepCodec(Core core, Address address, Type type, Predicate<Exception> rejected, Predicate<Exception> retryable) {
    static final Predicate<Exception> NONE = _ -> false;

    private static final int REFUSAL_BYTES_MAX = 4 << 10; // All results of a flow share one limit.

    /** Throws only if a part of the value is work that has not run. */
    Result success(Object value) {
        return Result.encode(core, address, "success", type == Object.class ? Lazy.finish(value) : value, type, null);
    }

    /** Empty if the outcome is unknown. */
    Optional<Reply> verdict(Throwable wrapped) {
        Throwable thrown = Failures.unwrap(wrapped);
        Predicate<Throwable> isOfKind = isRefusal(thrown) ? it -> isRefusal(it) || hadNoEffect(it) : this::hadNoEffect;
        if (!Failures.speaksForAll(wrapped, Failures::unwrapOnce, isOfKind)) {
            return Optional.empty();
        } else if (!isRefusal(thrown)) {
            String stated = thrown instanceof NothingHappenedException ? thrown.getMessage() : null; // Others may hold secrets.
            return Optional.of(Ends.nothingHappened(requireNonNullElse(stated, "it threw " + thrown.getClass().getName())));
        }

        Object why = thrown instanceof RejectException rejection ? rejection.result()
                : Map.of("error", thrown.getClass().getSimpleName(), "message", Text.clip(thrown.getMessage(), REFUSAL_BYTES_MAX));
        try {
            return Optional.of(Result.encode(core, address, "rejected", why, Object.class, null).asEnd());
        } catch (Lazy.UnfinishedException e) {
            return Optional.empty();
        }
    }

    /** Null if the result was not kept. */
    Stored stored(Result result) {
        return result.bytes() == null ? null : new Stored(result.bytes(), result.isJson(), core.codec());
    }

    private boolean isRefusal(Throwable thrown) {
        return thrown instanceof RejectException
                || (!(thrown instanceof NothingHappenedException) && Failures.matches(rejected, thrown));
    }

    private boolean hadNoEffect(Throwable thrown) {
        return thrown instanceof NothingHappenedException || Failures.matches(retryable, thrown);
    }
}
