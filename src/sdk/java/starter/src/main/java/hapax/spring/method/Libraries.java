package hapax.spring.method;

import hapax.internal.Lazy;
import java.lang.reflect.AnnotatedElement;
import java.util.stream.Stream;
import org.aopalliance.aop.Advice;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.util.ClassUtils;

/** Types of libraries that the application may lack, by name. */
public final class Libraries {
    private Libraries() {}

    public static boolean has(String name) {
        return ClassUtils.isPresent(name, Libraries.class.getClassLoader());
    }

    public static boolean isAny(Class<?> type, String... names) {
        return Stream.of(names).anyMatch(name -> Lazy.inherits(type, name));
    }

    public static boolean isAnnotated(AnnotatedElement element, String... names) {
        var annotations = MergedAnnotations.from(element, MergedAnnotations.SearchStrategy.TYPE_HIERARCHY);
        return Stream.of(names).anyMatch(annotations::isPresent);
    }

    /** Whether the advice calls its method again after a failure. */
    public static boolean isRetry(Advice advice) {
        return isAny(advice.getClass(), "org.springframework.resilience.retry.AbstractRetryInterceptor")
                || advice.getClass().getName().endsWith("RetryOperationsInterceptor");
    }
}
