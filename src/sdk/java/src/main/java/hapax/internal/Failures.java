package hapax.internal;

import java.util.ArrayDeque;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Classifies what the application throws. */
public final class Failures {
    private static final Pattern CALLER_OF_WORK =
            Pattern.compile("hapax\\.(\\w*Attempt|Journal|internal\\.Resolver|servlet\\.Exchange)\\.");
    private static final Pattern PARALLEL_STEP = Pattern.compile("java\\.util\\.concurrent\\."
            + "((CountedCompleter|Recursive\\w+|ForkJoinTask\\$\\w+)\\.exec|ForkJoinTask\\.get\\w*Exception)");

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
     * suppressed must be of the same kind. That of a future or a parallel stream never may: it hides how the other steps ended.
     */
    public static boolean speaksForAll(Throwable thrown, UnaryOperator<Throwable> unwrapOnce, Predicate<Throwable> isOfKind) {
        Set<Throwable> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        var pending = new ArrayDeque<>(List.of(thrown));
        while (!pending.isEmpty()) {
            Throwable next = pending.pop();
            if (!seen.add(next) || isNote(next)) {
                continue;
            }
            Throwable inner = unwrapOnce.apply(next);
            if (isOfFuture(next) || isOfParallelStep(next) || (inner == next && !isOfKind.test(next))) {
                return false;
            }
            pending.add(inner);
            Collections.addAll(pending, next.getSuppressed());
        }
        return true;
    }

    /** Parallel streams and fork-join tasks add no wrapper. Only the frames above the SDK's belong to the work. */
    private static boolean isOfParallelStep(Throwable thrown) {
        return Stream.of(thrown.getStackTrace()).map(frame -> frame.getClassName() + "." + frame.getMethodName())
                .takeWhile(frame -> !CALLER_OF_WORK.matcher(frame).lookingAt())
                .anyMatch(frame -> PARALLEL_STEP.matcher(frame).matches());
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
