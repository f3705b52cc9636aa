package hapax.spring;

import hapax.Database;
import hapax.Doubt;
import hapax.Execution;
import hapax.Recovery;
import hapax.RejectedException;
import hapax.TryAgainException;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a bean's method once per key, and returns the first result to every later call.
 * No proxy sees a call through {@code this}, so a bean that has one does not start.
 *
 * <p>Expressions are SpEL, with the parameters as {@code #name} or {@code #p0}, and beans as {@code @name}. Times are written like
 * {@code 15m}. Times and the operation may hold placeholders of properties.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface Idempotent {
    /** Such as {@code payments.charge}. Methods with the same operation share their keys. */
    String operation();

    /** An expression that gives a string, a UUID, an integer or bytes, such as {@code #order.id}. */
    String key();

    /** An expression, such as {@code 'shop/' + #order.merchant}. Default: the client's. */
    String tenant() default "";

    /** Expressions for what a retry must repeat. Default: all arguments, and of a message only its payload. */
    String[] compare() default {};

    /** An expression for when the request was first sent: a time with its zone, or milliseconds since 1970. */
    String firstSent() default "";

    /**
     * The name of a method of this bean that looks up a key in doubt, as a {@link Recovery} does. It returns an {@code Optional},
     * and takes the first parameters of this method or all of them, and then a {@link Doubt} if it wants one.
     */
    String recover() default "";

    /** The time in doubt after which the first attempt can no longer take effect. {@link #recover} needs it. */
    String recoverAfter() default "";

    /** Exceptions that mean that nothing happened. They release the key, unless a transaction has committed. */
    Class<? extends Exception>[] retryable() default {};

    /** Exceptions that are final refusals. Every caller gets a {@link RejectedException}. */
    Class<? extends Exception>[] rejected() default {};

    /** Declares that the method's transaction is its only effect, so that a rollback releases the key. */
    boolean onlyDatabase() default false;

    /**
     * Declares that the method is one call that gives {@link Execution#stepKey} to its provider. After an unknown outcome, a call
     * within this time runs it again, and meets no doubt.
     */
    String repeatWithin() default "";

    /**
     * Runs the method in a new transaction of the bean {@link Database}, and declares that to be its only effect. It commits once,
     * and is never in doubt. Any exception that is no refusal rolls it back, and becomes a {@link TryAgainException}.
     */
    boolean transaction() default false;

    /** How long to wait while another caller runs it. Default: 30 seconds, but none in a listener or an open transaction. */
    String waitUpTo() default "";
}
