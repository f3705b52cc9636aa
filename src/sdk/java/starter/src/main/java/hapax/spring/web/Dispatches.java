package hapax.spring.web;

import hapax.internal.Log;
import hapax.internal.Progress;
import hapax.internal.Progress.Stage;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.springframework.core.PriorityOrdered;
import org.springframework.web.method.HandlerMethod;
import org.springframework.web.servlet.AsyncHandlerInterceptor;
import org.springframework.web.servlet.HandlerExceptionResolver;
import org.springframework.web.servlet.ModelAndView;

/** Reports that Spring MVC has a protected request, and has not called its handler yet. */
final class Dispatches implements AsyncHandlerInterceptor, HandlerExceptionResolver, PriorityOrdered {
    private final ControllerAdvisor advisor;

    Dispatches(ControllerAdvisor advisor) {
        this.advisor = advisor;
    }

    @Override
    public boolean preHandle(HttpServletRequest request, HttpServletResponse response, Object handler) {
        if (!(request.getAttribute(Progress.ATTRIBUTE) instanceof Progress progress)) {
            return true;
        }

        if (isFirst(request) && advisor.sees(handler)) {
            progress.reach(Stage.WAITING);
            ControllerAdvisor.await(progress);
        } else {
            progress.reach(Stage.ENTERED);
        }
        if (isFirst(request) && progress.stage() != Stage.WAITING && handler instanceof HandlerMethod method) {
            Log.warningOnce("a request that fails before " + method + " may be left in doubt, since its start cannot be seen: "
                    + "its class is final, has final, @Async or annotated private methods, or has an aspect around it");
        }
        return true;
    }

    /** Without a handler, as for a wrong Content-Type, no interceptor is called. */
    @Override
    public ModelAndView resolveException(HttpServletRequest request, HttpServletResponse response, Object handler, Exception e) {
        if (handler == null && isFirst(request) && request.getAttribute(Progress.ATTRIBUTE) instanceof Progress progress) {
            progress.reach(Stage.WAITING);
        }
        return null;
    }

    @Override
    public void afterConcurrentHandlingStarted(HttpServletRequest request, HttpServletResponse response, Object handler) {
        ControllerAdvisor.await(null);
    }

    @Override
    public void afterCompletion(HttpServletRequest request, HttpServletResponse response, Object handler, Exception e) {
        ControllerAdvisor.await(null);
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    /** Whatever has forwarded a request may have had an effect. */
    private static boolean isFirst(HttpServletRequest request) {
        return request.getDispatcherType() == DispatcherType.REQUEST;
    }
}
