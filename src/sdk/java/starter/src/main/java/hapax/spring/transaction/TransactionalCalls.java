package hapax.spring.transaction;

import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.transaction.interceptor.TransactionInterceptor;

/** Tells the watches of the thread which call a transaction serves. Without that, no commit counts as a retry. */
public final class TransactionalCalls implements BeanPostProcessor {
    private static final MethodInterceptor TELL = call -> {
        Watch.tellAll(watch -> watch.entered(new Watch.Call(call.getThis(), call.getMethod(), call.getArguments())));
        return call.proceed();
    };

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!(bean instanceof Advised proxy) || proxy.isFrozen() || proxy.indexOf(TELL) >= 0) {
            return bean;
        }

        for (Advisor advisor : proxy.getAdvisors()) {
            if (advisor.getAdvice() instanceof TransactionInterceptor) {
                Pointcut methods = advisor instanceof PointcutAdvisor some ? some.getPointcut() : Pointcut.TRUE;
                proxy.addAdvisor(proxy.indexOf(advisor) + 1, new DefaultPointcutAdvisor(methods, TELL));
            }
        }
        return bean;
    }
}
