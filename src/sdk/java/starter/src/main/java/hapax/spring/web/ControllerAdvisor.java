package hapax.spring.web;

import hapax.internal.Lazy;
import hapax.internal.Progress;
import hapax.internal.Progress.Stage;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.stream.Stream;
import org.aopalliance.aop.Advice;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.Advisor;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.StaticMethodMatcherPointcut;
import org.springframework.core.KotlinDetector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.AsyncAnnotationAdvisor;
import org.springframework.stereotype.Controller;
import org.springframework.util.ReflectionUtils;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.method.HandlerMethod;

/** The innermost advice of controllers. It reports when the method of a protected request is entered, and when it returns. */
final class ControllerAdvisor extends StaticMethodMatcherPointcut implements PointcutAdvisor {
    private static final ThreadLocal<Progress> AWAITED = new ThreadLocal<>();

    private final MethodInterceptor interceptor = ControllerAdvisor::invoke;

    ControllerAdvisor(boolean proxiesClasses) {
        setClassFilter(type -> proxiesClasses && AnnotatedElementUtils.hasAnnotation(type, Controller.class) && bearsProxy(type));
    }

    /** A proxy has empty fields, so no method may be called on it that it cannot pass on. */
    private static boolean bearsProxy(Class<?> type) {
        return !Modifier.isFinal(type.getModifiers()) && !type.isSealed() && !type.getName().startsWith("org.springframework.")
                && Stream.of(type.getDeclaredConstructors()).anyMatch(it -> !Modifier.isPrivate(it.getModifiers()))
                && Stream.of(ReflectionUtils.getUniqueDeclaredMethods(type, ReflectionUtils.USER_DECLARED_METHODS))
                        .allMatch(method -> Modifier.isStatic(method.getModifiers()) || isPassedOn(method, type)
                                || (Modifier.isPrivate(method.getModifiers()) && method.getAnnotations().length == 0));
    }

    private static boolean isPassedOn(Method method, Class<?> type) {
        Class<?> owner = method.getDeclaringClass();
        return (method.getModifiers() & (Modifier.PRIVATE | Modifier.FINAL | Modifier.STATIC)) == 0
                && ((method.getModifiers() & (Modifier.PUBLIC | Modifier.PROTECTED)) != 0
                        || owner.getPackage() == type.getPackage());
    }

    /** Whether the handler's body can only be entered through this advice, in this thread. */
    boolean sees(Object handler) {
        return handler instanceof HandlerMethod it && it.getBean() instanceof Advised proxy && proxy.indexOf(this) >= 0
                && matches(it.getMethod(), it.getBeanType()) && isPassedOn(it.getMethod(), it.getBeanType())
                && !KotlinDetector.isSuspendingFunction(it.getMethod())
                && Stream.of(proxy.getAdvisors()).noneMatch(ControllerAdvisor::mayChangeThread);
    }

    private static boolean mayChangeThread(Advisor advisor) {
        String name = advisor.getAdvice().getClass().getName();
        return advisor instanceof AsyncAnnotationAdvisor || name.endsWith(".AspectJAroundAdvice")
                || !(name.startsWith("org.springframework.") || name.startsWith("hapax.spring."));
    }

    /** {@code progress} is null when the thread leaves its request. */
    static void await(Progress progress) {
        AWAITED.set(progress);
    }

    private static Object invoke(MethodInvocation call) throws Throwable {
        Progress progress = AWAITED.get();
        if (progress == null) {
            return call.proceed();
        }

        progress.reach(Stage.ENTERED);
        AWAITED.remove(); // A controller that this one calls does not end the work.
        try {
            Object result = call.proceed();
            if (result == null || !Lazy.includes(result.getClass())) {
                progress.reach(Stage.RETURNED);
            }
            return result;
        } finally {
            AWAITED.set(progress);
        }
    }

    @Override
    public boolean matches(Method method, Class<?> type) {
        return AnnotatedElementUtils.hasAnnotation(AopUtils.getMostSpecificMethod(method, type), RequestMapping.class);
    }

    @Override
    public Pointcut getPointcut() {
        return this;
    }

    @Override
    public Advice getAdvice() {
        return interceptor;
    }
}
