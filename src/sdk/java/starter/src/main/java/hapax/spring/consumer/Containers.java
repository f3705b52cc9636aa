package hapax.spring.consumer;

import hapax.HapaxClient;
import hapax.internal.Log;
import hapax.spring.HapaxProperties;
import hapax.spring.ParkedMessages;
import hapax.spring.method.IdempotentAdvisor;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ClassUtils;

/**
 * Sees each listener's container when its factory has made it. Only there are both the method and the container known, and
 * a factory's one customizer belongs to the application.
 */
abstract class Containers implements BeanPostProcessor {
    final Map<String, ParkedMessages> parkings = new ConcurrentHashMap<>();

    private final ConfigurableListableBeanFactory beans;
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
     * Whether the starter handles the failures of a listener. It says so, or says why not.
     *
     * @param method null if the whole class listens
     * @param obstacle what no error handler could make safe, with its remedy; or null
     */
    boolean takesOn(Object bean, Method method, String obstacle, boolean hasOwnHandler) {
        Class<?> type = ClassUtils.getUserClass(AopProxyUtils.ultimateTargetClass(bean));
        Optional<Method> annotated = method == null ? IdempotentAdvisor.methodsOf(type).stream().findAny()
                : Optional.of(AopUtils.getMostSpecificMethod(method, type)).filter(IdempotentAdvisor::isAnnotated);
        if (annotated.isEmpty() && !dependsOnHapax(bean)) {
            return false;
        } else if (annotated.isPresent() && obstacle != null) {
            throw IdempotentAdvisor.refusal(annotated.get(), obstacle);
        }

        String listener = "the listener " + type.getName() + (method == null ? "" : "." + method.getName());
        if (obstacle != null || hasOwnHandler) {
            Log.warning(listener + " may lose messages that fail, since "
                    + Objects.requireNonNullElse(obstacle, "the application's own error handler takes over: remove that"));
            return false;
        }
        System.getLogger("hapax").log(System.Logger.Level.INFO, listener + " retries or parks messages that fail");
        return true;
    }

    /** Whether a client or a bean with an annotated method was injected into this one, or into one that it has. */
    private boolean dependsOnHapax(Object bean) {
        var pending = new ArrayDeque<String>();
        Stream.of(beans.getBeanNamesForType(bean.getClass(), true, false)).forEach(pending::add);
        Stream.of(beans.getBeanNamesForType(AopProxyUtils.ultimateTargetClass(bean), true, false)).forEach(pending::add);

        var seen = new HashSet<String>();
        while (!pending.isEmpty()) {
            Stream.of(beans.getDependenciesForBean(pending.pop())).filter(beans::containsBean)
                    .filter(seen::add).forEach(pending::add);
        }
        return seen.stream().map(name -> AutoProxyUtils.determineTargetClass(beans, name)).filter(Objects::nonNull)
                .anyMatch(type -> type == HapaxClient.class || !IdempotentAdvisor.methodsOf(type).isEmpty());
    }

    /** Spring has no getter for it. */
    static boolean hasErrorHandler(Object endpoint) {
        return new DirectFieldAccessor(endpoint).getPropertyValue("errorHandler") != null;
    }
}
