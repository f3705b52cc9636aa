package hapax.internal;

import java.lang.reflect.Method;

/** Notices a transaction of Spring around a claim: it can roll back after the success is recorded. Spring is known by name only. */
public final class Transactions {
    private static final Method IS_OPEN = find();

    private Transactions() {}

    /** {@code what} is about to claim a key in this thread. */
    public static void warnIfOpen(String what, String remedy) {
        try {
            if (IS_OPEN != null && (Boolean) IS_OPEN.invoke(null)) {
                Log.warningOnce(what + " runs inside an open transaction, so work that is rolled back is replayed as a success: "
                        + remedy);
            }
        } catch (ReflectiveOperationException e) {
            Log.warningOnce("an open transaction cannot be noticed: " + e);
        }
    }

    private static Method find() {
        try {
            return Class.forName("org.springframework.transaction.support.TransactionSynchronizationManager")
                    .getMethod("isActualTransactionActive");
        } catch (ReflectiveOperationException | LinkageError withoutSpring) {
            return null;
        }
    }
}
