package hapax.spring.consumer;

import hapax.internal.Lazy;
import hapax.spring.HapaxProperties;
import hapax.spring.ParkedMessages;
import hapax.spring.ParksMessages;
import hapax.spring.method.IdempotentAdvisor;
import hapax.spring.method.Libraries;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.MethodIntrospector;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Sees each listener's container when its factory has made it. Only there are both the method and the container known, and
 * a factory's one customizer belongs to the application.
 */
abstract class Containers implements BeanPostProcessor {
    /** Which failures of a listener the starter handles. */
    enum Scope {
        NONE,
        /** Those that come out of a protected call. The wiring of beans cannot show which listeners make one. */
        CALLS,
        ALL;

        boolean covers(Throwable failure) {
            return this == ALL || (this == CALLS && Delivery.isOfHapax(failure));
        }
    }

    /** {@code method} is null if the whole class listens. */
    record Listener(Class<?> type, Method method) {
        static Listener of(Object bean, Method method) {
            Class<?> type = ClassUtils.getUserClass(AopProxyUtils.ultimateTargetClass(bean));
            return new Listener(type, method == null ? null : AopUtils.getMostSpecificMethod(method, type));
        }

        IllegalStateException refusal(String danger) {
            return new IllegalStateException("the listener " + type.getName() + (method == null ? "" : "." + method.getName())
                    + " may lose messages that fail, since " + danger
                    + ". If it keeps each failed message itself, declare that with @ParksMessages");
        }
    }

    final Map<String, ParkedMessages> parkings = new ConcurrentHashMap<>();

    /** How many containers each method has got, or each class that listens as a whole. */
    final Map<Listener, Integer> seen = new ConcurrentHashMap<>();

    final ConfigurableListableBeanFactory beans;
    private final Class<?> factoryType;

    Containers(ConfigurableListableBeanFactory beans, Class<?> factoryType) {
        this.beans = beans;
        this.factoryType = factoryType;
    }

    abstract void guard(Object factory, Object endpoint, Object container);

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!factoryType.isInstance(bean)) {
            return bean;
        }

        var proxy = new ProxyFactory(bean);
        proxy.setProxyTargetClass(!Modifier.isFinal(bean.getClass().getModifiers()));
        proxy.addAdvice((MethodInterceptor) call -> {
            Object result = call.proceed();
            if (call.getMethod().getName().equals("createListenerContainer") && call.getArguments().length == 1) {
                guard(bean, call.getArguments()[0], result);
            }
            return result;
        });
        return proxy.getProxy(beans.getBeanClassLoader());
    }

    /** That of the broker from which a guarded listener reads this topic or queue. */
    Optional<ParkedMessages> parkingOf(String name) {
        return Optional.ofNullable(parkings.get(name));
    }

    HapaxProperties properties() {
        return beans.getBean(HapaxProperties.class);
    }

    /**
     * Decides for a listener, and refuses one that uses Hapax and may lose messages.
     *
     * @param method null if the whole class listens
     * @param obstacle what no error handler could make safe, with its remedy; or null
     */
    Scope scopeOf(Object bean, Method method, String obstacle, boolean hasOwnHandler) {
        Listener listener = Listener.of(bean, method);
        seen.merge(listener, 1, Integer::sum);
        Class<?> type = listener.type();
        Set<Method> handlers = method != null ? Set.of(listener.method())
                : MethodIntrospector.selectMethods(type, (ReflectionUtils.MethodFilter) it -> Libraries.isAnnotated(it,
                        "org.springframework.kafka.annotation.KafkaHandler",
                        "org.springframework.amqp.rabbit.annotation.RabbitHandler"));
        List<Method> annotated = handlers.stream().filter(IdempotentAdvisor::isAnnotated).toList();
        if (!annotated.isEmpty() && (obstacle != null || !(bean instanceof Advised))) {
            throw IdempotentAdvisor.refusal(annotated.get(0),
                    Objects.requireNonNullElse(obstacle, "its container bypasses the proxy: break the bean's cycle with @Lazy"));
        }

        Predicate<String> has = name ->
                Libraries.isAnnotated(type, name) || handlers.stream().anyMatch(it -> Libraries.isAnnotated(it, name));
        String danger = obstacle;
        if (has.test(Async.class.getName()) || handlers.stream().map(Method::getReturnType).anyMatch(Lazy::includes)) {
            danger = "it returns before its work is over: raise its concurrency instead";
        } else if (hasOwnHandler || has.test("org.springframework.kafka.annotation.RetryableTopic")) {
            danger = "the application's own error handler or retries take over: remove them";
        }
        if (danger == null) {
            return annotated.size() == handlers.size() ? Scope.ALL : Scope.CALLS;
        }

        if (!has.test(ParksMessages.class.getName()) && (!annotated.isEmpty() || dependsOnHapax(bean))) {
            throw listener.refusal(danger);
        }
        return Scope.NONE;
    }

    boolean dependsOnHapax(Object bean) {
        return new Wiring(beans).mayUseHapax(bean);
    }

    /** Spring has no getter for it. */
    static boolean hasErrorHandler(Object endpoint) {
        return new DirectFieldAccessor(endpoint).getPropertyValue("errorHandler") != null;
    }
}
