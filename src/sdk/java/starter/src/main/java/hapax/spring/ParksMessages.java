package hapax.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Declares that a listener, or each listener of a class, settles its failed messages itself: its error handler or its own code
 * acknowledges a message only when its work is over, or when the broker has confirmed a copy, as in a dead-letter topic.
 *
 * <p>A listener that uses Hapax does not start without it if the starter cannot handle its failures.
 */
@Documented
@Target({ElementType.METHOD, ElementType.TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface ParksMessages {}
