package hapax.spring.consumer;

import hapax.spring.ParksMessages;
import hapax.spring.consumer.Containers.Listener;
import hapax.spring.method.Libraries;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.util.ReflectionUtils;

/**
 * Refuses each listener that uses Hapax in a container which the starter has not seen, as that of a share group. It goes by the
 * annotations, so that a new kind of factory is refused too.
 */
record UnguardedListeners(ConfigurableListableBeanFactory beans, List<Containers> guards) implements SmartLifecycle {
    private static final List<String> PACKAGES = List.of("org.springframework.kafka.", "org.springframework.amqp.");
    /** With this after its name, a class makes the containers for an annotation. Without one, nothing listens. */
    private static final String PROCESSOR = "AnnotationBeanPostProcessor";

    /** All containers have been made by now, and none has started. */
    @Override
    public void start() {
        Set<String> annotations = beans.getBeansOfType(BeanPostProcessor.class, false, false).values().stream()
                .flatMap(it -> Stream.<Class<?>>iterate(it.getClass(), type -> type != null, Class::getSuperclass))
                .map(Class::getName).filter(it -> it.endsWith("Listener" + PROCESSOR) && isOfBroker(it))
                .map(it -> it.substring(it.lastIndexOf('.') + 1).replace(PROCESSOR, "")).collect(Collectors.toSet());
        if (annotations.isEmpty()) {
            return;
        }

        Map<Listener, Integer> seen = new HashMap<>();
        guards.forEach(guard -> guard.seen.forEach((listener, count) -> seen.merge(listener, count, Integer::sum)));
        for (String name : beans.getSingletonNames()) {
            Object bean = beans.getSingleton(name);
            Listener whole = bean == null ? null : Listener.of(bean, null);
            if (whole == null || whole.type().getName().startsWith("org.springframework.")) {
                continue;
            }
            check(bean, whole, count(whole.type(), annotations), seen);
            for (Method method : methodsOf(whole.type())) {
                check(bean, Listener.of(bean, method), count(method, annotations), seen);
            }
        }
    }

    private void check(Object bean, Listener listener, int containers, Map<Listener, Integer> seen) {
        if (containers == 0 || seen.merge(listener, -containers, Integer::sum) >= 0) {
            return;
        }
        boolean parks = Stream.<AnnotatedElement>of(listener.type(), listener.method())
                .anyMatch(it -> it != null && Libraries.isAnnotated(it, ParksMessages.class.getName()));
        if (!parks && new Wiring(beans).mayUseHapax(bean)) {
            throw listener.refusal("the starter cannot guard its kind of container, such as one for a share group, a stream or "
                    + "AMQP 1.0: use Spring's ordinary factory");
        }
    }

    private static List<Method> methodsOf(Class<?> type) {
        try {
            return List.of(ReflectionUtils.getUniqueDeclaredMethods(type, ReflectionUtils.USER_DECLARED_METHODS));
        } catch (IllegalStateException unreadable) {
            return List.of(); // A library's class may name types that are absent. Spring finds no listener in it either.
        }
    }

    private static int count(AnnotatedElement element, Set<String> annotations) {
        var found = MergedAnnotations.from(element, MergedAnnotations.SearchStrategy.TYPE_HIERARCHY).stream()
                .filter(it -> annotations.contains(it.getType().getSimpleName()) && isOfBroker(it.getType().getName())).toList();
        // The nearest declaration hides those that it overrides.
        return (int) found.stream().filter(it -> it.getAggregateIndex() == found.get(0).getAggregateIndex()).count();
    }

    private static boolean isOfBroker(String className) {
        return PACKAGES.stream().anyMatch(className::startsWith);
    }

    @Override
    public int getPhase() {
        return Integer.MIN_VALUE;
    }

    @Override
    public boolean isRunning() {
        return false;
    }

    @Override
    public void stop() {}
}
