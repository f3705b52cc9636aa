package hapax.spring.method;

import hapax.HapaxClient;
import hapax.spring.Idempotent;
import io.micrometer.observation.ObservationRegistry;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.aopalliance.aop.Advice;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.Advisor;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.StaticMethodMatcherPointcut;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.MethodClassKey;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.expression.ExpressionException;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.function.SingletonSupplier;

/** Finds the methods with {@link Idempotent}, and intercepts their calls. */
public final class IdempotentAdvisor extends StaticMethodMatcherPointcut implements PointcutAdvisor {
    /** The innermost advisor, which {@link AdviceOrder} adds. */
    final Advisor entry = new DefaultPointcutAdvisor(this, (MethodInterceptor) Invocation::enterBody);

    private final ConfigurableListableBeanFactory beans;
    private final Supplier<HapaxClient> client;
    private final Supplier<ObservationRegistry> observations;
    private final Map<MethodClassKey, IdempotentMethod> methods = new ConcurrentHashMap<>();
    private final MethodInterceptor interceptor = this::invoke;

    /** It exists before the application's beans, so it gets them when it first needs them. */
    IdempotentAdvisor(ConfigurableListableBeanFactory beans) {
        this.beans = beans;
        client = SingletonSupplier.of(() -> beans.getBean(HapaxClient.class));
        observations = SingletonSupplier.of(
                () -> beans.getBeanProvider(ObservationRegistry.class).getIfUnique(() -> ObservationRegistry.NOOP));
    }

    /** The annotated methods of a class, of any visibility. */
    public static Set<Method> methodsOf(Class<?> type) {
        if (type.getName().startsWith("org.springframework.") || !AnnotationUtils.isCandidateClass(type, Idempotent.class)) {
            return Set.of();
        }
        return MethodIntrospector.selectMethods(type, (ReflectionUtils.MethodFilter) IdempotentAdvisor::isAnnotated);
    }

    public static boolean isAnnotated(Method method) {
        return AnnotatedElementUtils.hasAnnotation(method, Idempotent.class);
    }

    @Override
    public boolean matches(Method method, Class<?> type) {
        return isAnnotated(AopUtils.getMostSpecificMethod(method, type));
    }

    @Override
    public Pointcut getPointcut() {
        return this;
    }

    @Override
    public Advice getAdvice() {
        return interceptor;
    }

    /** Throws if the method cannot be protected. */
    IdempotentMethod describe(Method method, Class<?> type) {
        return methods.computeIfAbsent(new MethodClassKey(method, type), absent -> {
            try {
                return new IdempotentMethod(AopUtils.getMostSpecificMethod(method, type), type, beans);
            } catch (IllegalArgumentException | ExpressionException e) {
                throw refusal(method, e.getMessage());
            }
        });
    }

    /** Checks what is known only when all beans exist. */
    void checkBeans(AdviceOrder order) {
        for (String name : beans.getSingletonNames()) {
            Object bean = beans.getSingleton(name);
            if (!(bean instanceof Advised)) {
                continue;
            }

            order.postProcessAfterInitialization(bean, name); // It may be older than the post-processors.
            Class<?> type = ClassUtils.getUserClass(AopProxyUtils.ultimateTargetClass(bean));
            SelfCalls.refuse(type, methodsOf(type));
            for (Method method : methodsOf(type)) {
                try {
                    client.get().core().codec().check(describe(method, type).result.type());
                } catch (IllegalArgumentException e) {
                    throw refusal(method, e.getMessage() + ". The starter uses the application's mapper, if that is a bean");
                }
            }
        }
    }

    public static IllegalStateException refusal(Method method, String why) {
        return new IllegalStateException("@Idempotent cannot protect " + ClassUtils.getQualifiedMethodName(method) + ": " + why);
    }

    private Object invoke(MethodInvocation call) throws Exception {
        // Without the entry, each failure would pass for one before the body, and release its key.
        if (!(((ProxyMethodInvocation) call).getProxy() instanceof Advised proxy) || proxy.indexOf(entry) < 0) {
            throw refusal(call.getMethod(), "its bean is not ready: call it when all beans exist");
        }

        IdempotentMethod method = describe(call.getMethod(), AopProxyUtils.ultimateTargetClass(call.getThis()));
        return new Invocation(method, call).run(client.get(), observations.get());
    }
}
