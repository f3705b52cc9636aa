package hapax.spring.method;

import hapax.internal.Check;
import hapax.internal.Lazy;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.lang.reflect.TypeVariable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.KotlinDetector;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;

/**
 * What is stored of a method's return value.
 *
 * @param isFuture whether an {@code @Async} method returns it in a future
 * @param isResponse whether it is a {@code ResponseEntity}
 */
record ResultType(Type type, boolean isFuture, boolean isResponse) {
    static ResultType of(Method method, Class<?> owner, boolean isAsync) {
        var result = ResolvableType.forType(GenericTypeResolver.resolveType(method.getGenericReturnType(), owner));
        boolean isFuture = isAsync && (result.toClass() == CompletableFuture.class || result.toClass() == Future.class);
        if (isFuture) {
            result = result.getGeneric(0);
        }

        boolean isResponse = Libraries.isAny(result.toClass(), "org.springframework.http.ResponseEntity");
        Class<?> content = (isResponse ? result.getGeneric(0) : result).toClass();
        Check.that(!Lazy.includes(content) && !KotlinDetector.isSuspendingFunction(method), "it returns a "
                + content.getSimpleName() + " before its work is over: wait for the result in the method, which may be @Async");
        Check.that(!(result.getType() instanceof TypeVariable), "a replay cannot know the type of its result: declare it");

        Class<?> boxed = result.toClass() == void.class ? Void.class : ClassUtils.resolvePrimitiveIfNecessary(result.toClass());
        return new ResultType(result.getType() instanceof ParameterizedType generic ? generic : boxed, isFuture, isResponse);
    }
}
