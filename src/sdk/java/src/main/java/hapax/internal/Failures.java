package hapax.internal;

import hapax.Recovery;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/** Classifies what the application throws. */
public final class Failures {
    private Failures() {}

    /** Removes the wrappers of futures. Other causes do not count: code that wraps an exception may have had an effect. */
    public static Throwable unwrap(Throwable thrown) {
        Throwable inner = unwrapOnce(thrown);
        return inner == thrown ? thrown : unwrap(inner);
    }

    /** The exception itself if it is no wrapper of a future. */
    public static Throwable unwrapOnce(Throwable thrown) {
        return isOfFuture(thrown) && thrown.getCause() != null ? thrown.getCause() : thrown;
    }

    private static boolean isOfFuture(Throwable thrown) {
        return thrown instanceof CompletionException || thrown instanceof ExecutionException;
    }

    /**
     * Whether an exception may decide for the whole work. One step cannot vouch for another, so all that it and its wrappers have
     * suppressed must be of the same kind. With {@code isStrict}, a future's never may: it hides how the other futures ended.
     */
    public static boolean speaksForAll(Throwable thrown, UnaryOperator<Throwable> unwrapOnce, Predicate<Throwable> isOfKind,
            boolean isStrict) {
        Set<Throwable> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        var pending = new ArrayDeque<>(List.of(thrown));
        while (!pending.isEmpty()) {
            Throwable next = pending.pop();
            if (!seen.add(next) || isNote(next)) {
                continue;
            }
            Throwable inner = unwrapOnce.apply(next);
            if ((isStrict && isOfFuture(next)) || (inner == next && !isOfKind.test(next))) {
                return false;
            }
            pending.add(inner);
            Collections.addAll(pending, next.getSuppressed());
        }
        return true;
    }

    /** With {@code isStrict}, a lookup whose futures give no verdict. */
    public static <T> Recovery<T> strictly(Recovery<T> lookup, boolean isStrict) {
        return !isStrict ? lookup : doubt -> {
            try {
                return lookup.lookUp(doubt);
            } catch (CompletionException | ExecutionException e) {
                throw new IllegalStateException("a future of the lookup failed", e);
            }
        };
    }

    /** Reactor adds these to every failure, to show where it came from. */
    private static boolean isNote(Throwable suppressed) {
        return suppressed.getClass().getName().equals("reactor.core.publisher.FluxOnAssembly$OnAssemblyException")
                || (suppressed.getClass() == Exception.class && String.valueOf(suppressed.getMessage()).startsWith("#block"));
    }

    /** An Error or an interrupt says nothing about the effect, and never matches. Nor does a predicate that fails. */
    public static boolean matches(Predicate<? super Exception> predicate, Throwable thrown) {
        try {
            return thrown instanceof Exception exception && !(thrown instanceof InterruptedException) && predicate.test(exception);
        } catch (RuntimeException e) {
            Log.error("a predicate of exceptions failed, and counts as false", e);
            return false;
        }
    }
}
