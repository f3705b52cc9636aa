package hapax.spring.consumer;

import hapax.internal.Log;
import hapax.spring.ParkedMessages.Place;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Takes the steps that a {@link Delivery} decides. */
final class Settling {
    private static final System.Logger LOGGER = System.getLogger("hapax");

    /** Returns only when the broker has confirmed the copy. */
    interface Park {
        void park(Place place, String reason) throws IOException, InterruptedException;
    }

    private Settling() {}

    /** Returns whether the message may be acknowledged. If not, it has paused for the next try. */
    static boolean settle(String message, Delivery delivery, Throwable failure, Park parking, Containers.Scope scope) {
        String reason = Delivery.reason(failure);
        boolean isFirst = delivery.backoffMs() == 0;
        Delivery.Step step = delivery.next(failure, TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
        if (step == Delivery.Step.ACKNOWLEDGE && scope == Containers.Scope.CALLS) {
            Log.warning(message + " may have further work, which a " + Delivery.unwrap(failure).getClass().getSimpleName()
                    + " has skipped: catch that in its listener");
            step = Delivery.Step.REVIEW;
        }

        try {
            boolean isSettled = switch (step) {
                case ACKNOWLEDGE -> true;
                case TRY_LATER -> false;
                case PARK -> park(message, failure, parking, Place.PARKED);
                case REVIEW -> park(message, failure, parking, Place.REVIEW);
            };
            if (isSettled) {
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

    /** Parks a message that Spring gives up, and does not run its listener again. Returns false if the consumer stops first. */
    static boolean keep(String message, Throwable failure, Park parking, BooleanSupplier isRunning) {
        try {
            while (!park(message, failure, parking, Place.REVIEW)) {
                if (!isRunning.getAsBoolean()) {
                    return false;
                }
                Thread.sleep(Delivery.BACKOFF_MAX_MS);
            }
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /** Returns whether it has. */
    static boolean park(String message, Throwable failure, Park parking, Place place) throws InterruptedException {
        try {
            parking.park(place, Delivery.reason(failure));
            Log.error(message + (place == Place.REVIEW ? " is parked for review" : " is parked"), Delivery.unwrap(failure));
            return true;
        } catch (IOException | RuntimeException e) {
            Log.error(message + " cannot be parked", e);
            return false;
        }
    }
}
