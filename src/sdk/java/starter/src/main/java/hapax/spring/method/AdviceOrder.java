package hapax.spring.method;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.aop.Advisor;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.framework.Advised;
import org.springframework.beans.factory.config.SmartInstantiationAwareBeanPostProcessor;

/**
 * Checks the annotated methods of each bean, and orders its advice. From the outside in: {@code @Async}, security, validation,
 * retries, the claim, the transaction.
 *
 * <p>An order number cannot do that: Spring appends validation after all else. This has no order itself, and so runs last.
 */
final class AdviceOrder implements SmartInstantiationAwareBeanPostProcessor {
    private static final String TRANSACTION = "org.springframework.transaction.interceptor.TransactionInterceptor";
    private static final String VALIDATION = "org.springframework.validation.beanvalidation.MethodValidationInterceptor";

    private final IdempotentAdvisor claim;

    AdviceOrder(IdempotentAdvisor claim) {
        this.claim = claim;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (!(bean instanceof Advised)) {
            Set<Method> methods = IdempotentAdvisor.methodsOf(bean.getClass());
            methods.forEach(method -> claim.describe(method, bean.getClass()));
            SelfCalls.refuse(bean.getClass(), methods);
        }
        return bean;
    }

    /** A bean in a cycle gets its proxy here. */
    @Override
    public Object getEarlyBeanReference(Object bean, String name) {
        return postProcessAfterInitialization(bean, name);
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof Advised proxy && proxy.indexOf(claim) >= 0 && proxy.indexOf(claim.entry) < 0) {
            List<Advisor> ordered = ordered(List.of(proxy.getAdvisors()), proxy.getTargetClass());
            Stream.of(proxy.getAdvisors()).forEach(proxy::removeAdvisor);
            ordered.forEach(proxy::addAdvisor);
        }
        return bean;
    }

    private List<Advisor> ordered(List<Advisor> given, Class<?> type) {
        var others = new ArrayList<>(given);
        others.remove(claim);
        List<Advisor> guards = Stream.concat(
                others.stream().filter(it -> Libraries.isAny(it.getAdvice().getClass(), VALIDATION)),
                others.stream().filter(it -> Libraries.isRetry(it.getAdvice()))).toList();
        others.removeAll(guards);

        int transaction = (int) others.stream().takeWhile(it -> !Libraries.isAny(it.getAdvice().getClass(), TRANSACTION)).count();
        others.subList(transaction, others.size()).forEach(inner -> refuseIfSecurity(inner, type));

        others.add(transaction, claim);
        others.addAll(transaction, guards);
        others.add(claim.entry);
        return others;
    }

    private static void refuseIfSecurity(Advisor inner, Class<?> type) {
        if (inner instanceof PointcutAdvisor advisor && inner.getClass().getName().startsWith("org.springframework.security.")) {
            for (Method method : IdempotentAdvisor.methodsOf(type)) {
                if (advisor.getPointcut().getMethodMatcher().matches(method, type)) {
                    throw IdempotentAdvisor.refusal(method, "its security is inside its transaction, so a replay would skip it: "
                            + "check it in a bean that calls this one, or give @EnableTransactionManagement its default order");
                }
            }
        }
    }
}
