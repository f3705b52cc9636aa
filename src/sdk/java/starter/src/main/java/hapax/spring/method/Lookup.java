package hapax.spring.method;

import hapax.Doubt;
import hapax.internal.Check;
import hapax.spring.Idempotent;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.ResolvableType;
import org.springframework.util.ReflectionUtils;

/** The method that {@link Idempotent#recover} names. */
record Lookup(Method method, int argumentCount, ResultType result, Duration after) {
    static Lookup find(String name, Method work, Class<?> owner, ResultType result, Duration after) {
        Check.that(after != null, "recover needs recoverAfter: the time after which the first attempt can no longer take effect");
        Method[] named = ReflectionUtils.getUniqueDeclaredMethods(owner, it -> it.getName().equals(name) && !it.isBridge());
        Check.that(named.length == 1, "recover must name one method of the bean, and " + named.length + " are called " + name);

        Method method = named[0];
        Class<?>[] wanted = method.getParameterTypes();
        int count = wanted.length > 0 && wanted[wanted.length - 1] == Doubt.class ? wanted.length - 1 : wanted.length;
        Check.that(count <= work.getParameterCount() && Arrays.equals(wanted, 0, count, work.getParameterTypes(), 0, count),
                name + " must take the first parameters of " + work.getName() + ", and may then take a Doubt");

        Class<?> found = ResolvableType.forMethodReturnType(method, owner).getGeneric(0).toClass();
        boolean fits = result.type() == Void.class || ResolvableType.forType(result.type()).toClass().isAssignableFrom(found);
        Check.that(method.getReturnType() == Optional.class && fits, name + " must return an Optional of the result");
        return new Lookup(method, count, result, after);
    }

    Optional<?> call(ProxyMethodInvocation work, Doubt doubt) throws Exception {
        Object[] arguments = Arrays.copyOf(work.getArguments(), method.getParameterCount());
        Arrays.fill(arguments, argumentCount, arguments.length, doubt);

        // Through the proxy, its own annotations apply.
        boolean isProxied = IdempotentMethod.isOverridable(method) && method.getDeclaringClass().isInstance(work.getProxy());
        Object bean = isProxied ? work.getProxy() : work.getThis();
        try {
            var found = (Optional<?>) AopUtils.invokeJoinpointUsingReflection(bean, method, arguments);
            return result.isResponse() ? found.flatMap(ResponseCodec::ifSuccess) : found;
        } catch (Throwable thrown) {
            throw Invocation.asException(thrown);
        }
    }
}
