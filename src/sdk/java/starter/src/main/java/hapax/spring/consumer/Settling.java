package hapax.spring.consumer;

import hapax.internal.Log;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** Takes the steps that a {@link Delivery} decides. */
final class Settling {
    private static final System.Logger LOGGER = System.getLogger("hapax");

    /** Returns only when the broker has confirmed the copy. */
    interface Park {
        void park(String reason) throws IOException, InterruptedException;
    }

    private Settling() {}

    /** Returns whether the message may be acknowledged. If not, it has paused for the next try. */
    static boolean settle(String message, Delivery delivery, Throwable failure, Park parking, Containers.Scope scope) {
        String reason = Delivery.reason(failure);
        boolean isFirst = delivery.backoffMs() == 0;
        Delivery.Step step = delivery.next(failure, TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
        if (step == Delivery.Step.ACKNOWLEDGE && scope == Containers.Scope.CALLS) {
            Log.warning(message + " is acknowledged, since a " + Delivery.unwrap(failure).getClass().getSimpleName()
                    + " has ended its listener: catch that there, above all if the message has further work");
        }

        try {
            if (step == Delivery.Step.ACKNOWLEDGE || (step == Delivery.Step.PARK && park(message, failure, parking))) {
                return true;
            }

            if (!reason.equals("in_flight")) {
                Throwable trace = isFirst ? Delivery.unwrap(failure) : null;
                LOGGER.log(System.Logger.Level.WARNING, message + " comes again: " + reason, trace);
            }
            Thread.sleep(delivery.backoffMs());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return false;
    }

    private static boolean park(String message, Throwable failure, Park parking) throws InterruptedException {
        try {
            parking.park(Delivery.reason(failure));
            Log.error(message + " is parked", Delivery.unwrap(failure));
            return true;
        } catch (IOException | RuntimeException e) {
            Log.error(message + " cannot be parked", e);
            return false;
        }
    }
}
