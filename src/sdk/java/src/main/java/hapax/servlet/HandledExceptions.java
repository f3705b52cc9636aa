package hapax.servlet;

import hapax.internal.Failures;
import hapax.internal.Lazy;
import jakarta.servlet.RequestDispatcher;
import jakarta.servlet.ServletException;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/** Exceptions that a framework turns into a response before a filter can catch them. Spring is known by name only. */
final class HandledExceptions {
    /** The request attributes in which such an exception is left. */
    static final Set<String> ATTRIBUTES = Set.of(
            RequestDispatcher.ERROR_EXCEPTION,
            "org.springframework.web.servlet.DispatcherServlet.EXCEPTION",
            "org.springframework.boot.web.servlet.error.DefaultErrorAttributes.ERROR",
            "org.springframework.boot.webmvc.error.DefaultErrorAttributes.ERROR");

    private static final String ERROR_RESPONSE = "org.springframework.web.ErrorResponse";
    private static final String RESPONSE_STATUS = "org.springframework.web.bind.annotation.ResponseStatus";

    private static final Set<String> OF_HTTP_CLIENTS = Set.of(
            "org.springframework.web.client.RestClientResponseException",
            "org.springframework.web.reactive.function.client.WebClientResponseException",
            "feign.FeignException",
            "com.stripe.exception.StripeException");
    private static final Set<Integer> FINAL_REFUSALS = Set.of(400, 402, 422);

    private static final Set<String> OF_ROUTING = Set.of(
            "org.springframework.web.servlet.NoHandlerFoundException",
            "org.springframework.web.servlet.resource.NoResourceFoundException");

    private HandledExceptions() {}

    /** Whether Spring has found no handler. A handler that throws the same may have had its effect. */
    static boolean isNoRoute(Throwable thrown) {
        return OF_ROUTING.contains(thrown.getClass().getName()) && Stream.of(thrown.getStackTrace()).limit(1)
                .anyMatch(frame -> frame.getClassName().startsWith("org.springframework.web.servlet."));
    }

    /** Whether the status that was made of the exception says what happened. Otherwise the exception is a crash. */
    static boolean followsStatus(Throwable thrown, int status) {
        if (OF_HTTP_CLIENTS.stream().anyMatch(name -> Lazy.inherits(unwrap(thrown).getClass(), name))) {
            return FINAL_REFUSALS.contains(status); // Another service's 404 or 429 says nothing about the handler's earlier steps.
        }
        return status < 400 ? isDeliberate(thrown) : status < 500;
    }

    /** Whether it is thrown in order to choose a status, like {@code ResponseStatusException}. */
    private static boolean isDeliberate(Throwable thrown) {
        return Lazy.inherits(thrown.getClass(), ERROR_RESPONSE)
                || Stream.<Class<?>>iterate(thrown.getClass(), Objects::nonNull, Class::getSuperclass)
                        .flatMap(type -> Stream.of(type.getAnnotations()))
                        .anyMatch(annotation -> annotation.annotationType().getName().equals(RESPONSE_STATUS));
    }

    /** The application's exception, without the wrappers of servlets and futures. */
    static Throwable unwrap(Throwable thrown) {
        Throwable inner = unwrapOnce(thrown);
        return inner == thrown ? thrown : unwrap(inner);
    }

    static Throwable unwrapOnce(Throwable thrown) {
        return thrown instanceof ServletException && thrown.getCause() != null ? thrown.getCause() : Failures.unwrapOnce(thrown);
    }
}
