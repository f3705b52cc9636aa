package hapax.spring.consumer;

import hapax.Execution;
import hapax.Flow;
import hapax.HapaxClient;
import hapax.Once;
import hapax.spring.method.IdempotentAdvisor;
import java.lang.reflect.Modifier;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Finds out which beans may use Hapax. It follows fields and calls too: Spring's wiring lacks lazy beans and static code. */
record Wiring(ConfigurableListableBeanFactory beans) {
    private static final Set<Class<?>> CALLERS = Set.of(HapaxClient.class, Execution.class, Once.class, Flow.class);

    /** Whether a client, an annotated method, or a factory that gives out both can be reached from this bean or a static field. */
    boolean mayUseHapax(Object bean) {
        try {
            Class<?> own = AopProxyUtils.ultimateTargetClass(bean);
            var types = new ArrayDeque<Class<?>>(List.of(bean.getClass(), own));
            var code = new CalledCode(ClassUtils.getUserClass(own));
            types.addAll(code.from(own));
            fieldTypes(own, field -> true).forEach(types::add);
            typesOf(Stream.of(beans.getBeanDefinitionNames()))
                    .flatMap(type -> fieldTypes(type, field -> Modifier.isStatic(field.getModifiers()))).forEach(types::add);
            return leadToHapax(types, code);
        } catch (RuntimeException | LinkageError unreadable) {
            return true; // A needless copy is better than a lost message.
        }
    }

    private boolean leadToHapax(Deque<Class<?>> types, CalledCode code) {
        var seen = new HashSet<String>();
        while (!types.isEmpty()) {
            Class<?> type = types.pop();
            if (CALLERS.contains(type) || BeanFactory.class.isAssignableFrom(type)) {
                return true;
            }

            var names = Stream.of(beans.getBeanNamesForType(type, true, false)).flatMap(name -> withDependencies(name, seen));
            for (Class<?> found : typesOf(names).toList()) {
                if (found == HapaxClient.class || !IdempotentAdvisor.methodsOf(found).isEmpty()) {
                    return true;
                }
                types.addAll(code.from(found));
                fieldTypes(found, field -> true).forEach(types::add);
            }
        }
        return false;
    }

    private Stream<String> withDependencies(String name, Set<String> seen) {
        if (!seen.add(name)) {
            return Stream.empty();
        }
        Stream<String> direct = Stream.of(beans.getDependenciesForBean(name));
        return Stream.concat(Stream.of(name), direct.flatMap(it -> withDependencies(it, seen)));
    }

    private Stream<Class<?>> typesOf(Stream<String> names) {
        return names.filter(beans::containsBean).<Class<?>>map(name -> AutoProxyUtils.determineTargetClass(beans, name))
                .filter(Objects::nonNull);
    }

    /** Spring's classes have the factory for their own ends. Java's types would match any bean. */
    private static Stream<Class<?>> fieldTypes(Class<?> owner, ReflectionUtils.FieldFilter filter) {
        Stream.Builder<ResolvableType> types = Stream.builder();
        ReflectionUtils.doWithFields(ClassUtils.getUserClass(owner), field -> types.add(ResolvableType.forField(field)),
                filter.and(field -> !field.getDeclaringClass().getName().startsWith("org.springframework.")));
        return types.build().flatMap(type -> Stream.concat(Stream.of(type), Stream.of(type.getGenerics())))
                .<Class<?>>map(ResolvableType::resolve).filter(type -> type != null && !type.getName().startsWith("java."));
    }
}
