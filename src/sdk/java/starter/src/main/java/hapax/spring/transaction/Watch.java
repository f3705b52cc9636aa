package hapax.spring.transaction;

import hapax.internal.Lazy;
import hapax.internal.spring.OuterTransaction;
import java.lang.reflect.Method;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.springframework.util.ClassUtils;

/** The transactions that write, and that begin in one thread while some work runs there. */
public final class Watch {
    static final boolean HAS_TRANSACTIONS = ClassUtils.isPresent(
            "org.springframework.transaction.TransactionExecutionListener", Watch.class.getClassLoader());

    private static final ThreadLocal<Watch> INNERMOST = new ThreadLocal<>();
    private static final int CAUSES_MAX = 32;

    /** A call of a transactional method. */
    record Call(Object bean, Method method, Object[] arguments) {
        /** Without arguments, nothing shows that two calls do the same. */
        boolean repeats(Call other) {
            return bean == other.bean && method.equals(other.method) && arguments.length > 0
                    && Arrays.deepEquals(arguments, other.arguments);
        }
    }

    /** A transaction, or a savepoint within one. */
    private static final class Begun {
        private String name;
        /** The one that began it; null if that is unknown. */
        private Call call;
        private boolean isSavepoint;
        private boolean isCommitting;
        private boolean isAborted;
    }

    private final Map<Object, Begun> open = new IdentityHashMap<>();
    /** The outermost ones that did not commit, until a retry does. */
    private final List<Begun> uncommitted = new ArrayList<>();
    private Watch outer;
    private boolean hasCommitted;
    private boolean hasSilentRollback;
    private int failedCommits;

    public static boolean isInTransaction() {
        return HAS_TRANSACTIONS && OuterTransaction.exists();
    }

    static void tellAll(Consumer<Watch> event) {
        for (Watch watch = INNERMOST.get(); watch != null; watch = watch.outer) {
            event.accept(watch);
        }
    }

    public void open() {
        outer = INNERMOST.get();
        INNERMOST.set(this);
    }

    public void close() {
        INNERMOST.set(outer);
    }

    void began(Object transaction, String name, boolean isSavepoint) {
        Begun begun = open.computeIfAbsent(transaction, absent -> new Begun());
        begun.name = Objects.requireNonNullElse(name, "");
        begun.isSavepoint = isSavepoint;
    }

    /** Spring names a transaction after the method that begins it. */
    void entered(Call call) {
        for (Begun begun : open.values()) {
            if (begun.call == null && begun.name.endsWith("." + call.method.getName())) {
                begun.call = call;
            }
        }
    }

    /** With {@code isAborted}, the database will answer the commit with a rollback. */
    void commits(Object transaction, boolean isAborted) {
        Begun begun = open.get(transaction);
        if (begun != null) {
            begun.isCommitting = !isAborted && !begun.isSavepoint;
            begun.isAborted = isAborted;
        }
    }

    /** Spring also reports a rollback after a commit whose answer was lost. */
    void ended(Object transaction, boolean isCommitted, boolean isRollbackOnly) {
        Begun begun = open.remove(transaction);
        if (begun == null) {
            return;
        }
        hasCommitted |= begun.isCommitting && isCommitted;
        failedCommits += begun.isCommitting && !isCommitted ? 1 : 0;

        hasSilentRollback |= open.isEmpty() && (begun.isAborted || (isRollbackOnly && !isCommitted));
        if (open.isEmpty() && isCommitted) {
            uncommitted.removeIf(failed -> begun.call != null && failed.call != null && begun.call.repeats(failed.call));
        } else if (open.isEmpty()) {
            uncommitted.add(begun);
        }
    }

    boolean isInOwnTransaction() {
        return open.values().stream().anyMatch(it -> !it.isSavepoint);
    }

    /** {@code thrown} is what the work threw, or null. */
    public boolean mayHaveCommitted(Throwable thrown) {
        return hasCommitted || failedCommits > (isRefusedCommit(thrown) ? 1 : 0);
    }

    public boolean lacksCommit() {
        return hasSilentRollback || !uncommitted.isEmpty();
    }

    /** Whether the database has refused for a value, a constraint, a statement, a conflict or a deadlock. */
    private static boolean isRefusedCommit(Throwable thrown) {
        return Stream.iterate(thrown, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX).anyMatch(it ->
                (it instanceof SQLException sql && String.valueOf(sql.getSQLState()).matches("(22|23|42)...|4000[12]|40P01"))
                        || Lazy.inherits(it.getClass(), "org.springframework.dao.OptimisticLockingFailureException"));
    }
}
