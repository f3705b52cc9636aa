package hapax.spring.transaction;

import hapax.internal.Lazy;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.springframework.util.ClassUtils;

/** The transactions that write, and that begin in one thread while some work runs there. */
public final class Watch {
    static final boolean HAS_TRANSACTIONS = ClassUtils.isPresent(
            "org.springframework.transaction.TransactionExecutionListener", Watch.class.getClassLoader());

    private static final ThreadLocal<Watch> INNERMOST = new ThreadLocal<>();
    private static final int CAUSES_MAX = 32;

    /** A transaction, or a savepoint within one. */
    private static final class Begun {
        private boolean isSavepoint;
        private boolean isCommitting;
        private boolean isAborted;
    }

    private final Map<Object, Begun> open = new IdentityHashMap<>();
    /** The outermost ones that ended with an exception, by name. A later one of the same name is its retry. */
    private final Set<String> uncommitted = new HashSet<>();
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

    void began(Object transaction, boolean isSavepoint) {
        open.computeIfAbsent(transaction, absent -> new Begun()).isSavepoint = isSavepoint;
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
    void ended(Object transaction, String name, boolean isCommitted, boolean isRollbackOnly) {
        Begun begun = open.remove(transaction);
        if (begun == null) {
            return;
        }
        hasCommitted |= begun.isCommitting && isCommitted;
        failedCommits += begun.isCommitting && !isCommitted ? 1 : 0;

        hasSilentRollback |= open.isEmpty() && (begun.isAborted || (isRollbackOnly && !isCommitted));
        if (open.isEmpty() && isCommitted) {
            uncommitted.remove(name);
        } else if (open.isEmpty()) {
            uncommitted.add(name);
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
