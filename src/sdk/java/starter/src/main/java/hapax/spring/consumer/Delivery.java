package hapax.spring.consumer;

import hapax.HapaxException;
import hapax.LostLeaseException;
import hapax.RejectedException;
import hapax.UnrecordedException;
import hapax.internal.WorkFailures;
import hapax.spring.HapaxProperties;
import hapax.spring.method.InvalidCallException;
import hapax.spring.method.Libraries;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/** Decides what becomes of one message each time its listener fails. It knows no broker and no clock. */
public final class Delivery {
    static final String REASON_HEADER = "hapax-reason";
    static final long BACKOFF_MAX_MS = 5000;

    private static final long BACKOFF_MIN_MS = 100;
    private static final int CAUSES_MAX = 32;
    private static final Set<String> WRAPPERS =
            Set.of("ListenerExecutionFailedException", "TimestampedException", "UndeclaredThrowableException");
    /** Spring has several of each, and has moved some. */
    private static final Set<String> OF_BAD_MESSAGES = Set.of("InvalidCallException", "DeserializationException",
            "ConversionException", "MessageConversionException", "MethodArgumentNotValidException", "MethodValidationException",
            "MethodArgumentTypeMismatchException", "MethodArgumentResolutionException", "ConstraintViolationException",
            "AmqpRejectAndDontRequeueException", "RecordDeserializationException");

    public enum Step { ACKNOWLEDGE, TRY_LATER, PARK, REVIEW }

    private enum Kind { OVER, PASSING, FAILED, IN_DOUBT, NEEDS_A_PERSON }

    private final HapaxProperties.Consumers options;
    private Long failsSinceMs;
    private long backoffMs;
    private boolean followsOutage;

    public Delivery(HapaxProperties.Consumers options) {
        this.options = options;
    }

    public Step next(Throwable failure, long nowMs) {
        Kind kind = kind(unwrap(failure));
        backoffMs = Math.min(Math.max(2 * backoffMs, BACKOFF_MIN_MS), BACKOFF_MAX_MS);

        // After an outage, an outcome or a release that is on its way may yet end the doubt.
        if (followsOutage && reason(failure).equals("in_doubt")) {
            kind = Kind.PASSING;
            backoffMs = BACKOFF_MAX_MS;
        }
        followsOutage = reason(failure).equals("unavailable") || (followsOutage && reason(failure).equals("in_flight"));

        // The time of an outage does not count against a message.
        failsSinceMs = kind == Kind.FAILED ? Objects.requireNonNullElse(failsSinceMs, nowMs) : null;

        return switch (kind) {
            case OVER -> Step.ACKNOWLEDGE;
            case PASSING -> Step.TRY_LATER;
            case FAILED -> nowMs - failsSinceMs < options.retryFor().toMillis() ? Step.TRY_LATER : Step.PARK;
            case IN_DOUBT -> Step.PARK;
            case NEEDS_A_PERSON -> Step.REVIEW;
        };
    }

    long backoffMs() {
        return backoffMs;
    }

    /** For the log and a header. The message of an application's exception may hold secrets. */
    static String reason(Throwable failure) {
        Throwable cause = unwrap(failure);
        return cause instanceof HapaxException refusal ? refusal.reply().name() : cause.getClass().getName();
    }

    /** Whether it came out of a protected call. Other work of a listener may not be safe to repeat. */
    static boolean isOfHapax(Throwable failure) {
        return causes(failure).anyMatch(it -> it instanceof HapaxException || it instanceof InvalidCallException
                || WorkFailures.includes(it));
    }

    /** Whether Spring AMQP may reject its message for good, although it requeues others. */
    static boolean isFatal(Throwable failure) {
        return causes(failure).anyMatch(it -> it instanceof ClassCastException || it instanceof NoSuchMethodException
                || Stream.<Class<?>>iterate(it.getClass(), Objects::nonNull, Class::getSuperclass)
                        .anyMatch(type -> OF_BAD_MESSAGES.contains(type.getSimpleName())));
    }

    private static Stream<Throwable> causes(Throwable failure) {
        return Stream.iterate(failure, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX);
    }

    static Throwable unwrap(Throwable thrown) {
        boolean isWrapper = WRAPPERS.contains(thrown.getClass().getSimpleName()) && thrown.getCause() != null;
        return isWrapper ? unwrap(thrown.getCause()) : thrown;
    }

    private Kind kind(Throwable cause) {
        if (causes(cause).filter(HapaxException.class::isInstance).findFirst().orElse(null) instanceof HapaxException refusal) {
            Kind kind = kind(refusal);
            return kind == Kind.OVER && refusal != cause ? Kind.NEEDS_A_PERSON : kind; // A wrapped one may speak for one step only.
        } else if (Libraries.isAny(cause.getClass(), "org.springframework.transaction.CannotCreateTransactionException")) {
            return Kind.PASSING;
        }
        return OF_BAD_MESSAGES.contains(cause.getClass().getSimpleName()) ? Kind.NEEDS_A_PERSON : Kind.FAILED;
    }

    private Kind kind(HapaxException refusal) {
        String outcome = refusal.reply().text("outcome").orElse("");
        if (refusal instanceof RejectedException) {
            return outcome.equals("error") ? Kind.NEEDS_A_PERSON : Kind.OVER;
        } else if (refusal instanceof UnrecordedException || refusal instanceof LostLeaseException) {
            return refusal.reply().is("unavailable") ? Kind.PASSING : Kind.FAILED; // The next claim shows what was recorded.
        }

        return switch (refusal.reply().name()) {
            case "superseded" -> Kind.OVER;
            case "spent" -> outcome.equals("success") || outcome.equals("rejected") ? Kind.OVER : Kind.NEEDS_A_PERSON;
            case "in_doubt" -> options.keepOrder() ? Kind.PASSING : Kind.IN_DOUBT;
            case "mismatch", "too_old", "revision_conflict", "invalid", "too_large" -> Kind.NEEDS_A_PERSON;
            case "try_again" -> Kind.FAILED;
            default -> Kind.PASSING;
        };
    }
}
