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

    /** A call whose effect is not known, or a write that may have failed after an effect. */
    private static final Set<String> OF_LOST_CALLS = Set.of(
            "java.io.IOException", "java.lang.InterruptedException", "java.util.concurrent.TimeoutException",
            "java.sql.SQLException", "jakarta.persistence.OptimisticLockException",
            "org.springframework.dao.ConcurrencyFailureException", "org.springframework.dao.DataIntegrityViolationException",
            "org.springframework.web.client.RestClientException",
            "org.springframework.web.reactive.function.client.WebClientRequestException",
            "org.springframework.transaction.TransactionException");
    private static final Set<String> OF_FAILED_SERVERS = Set.of(
            "org.springframework.web.client.HttpServerErrorException", "feign.FeignException$FeignServerException",
            "org.springframework.web.reactive.function.client.WebClientResponseException$InternalServerError",
            "org.springframework.web.reactive.function.client.WebClientResponseException$BadGateway",
            "org.springframework.web.reactive.function.client.WebClientResponseException$ServiceUnavailable",
            "org.springframework.web.reactive.function.client.WebClientResponseException$GatewayTimeout",
            "com.stripe.exception.ApiException");
    /** Bad input, which parsers report as an IOException. */
    private static final Set<String> OF_PARSERS = Set.of(
            "org.springframework.http.converter.HttpMessageNotReadableException",
            "org.springframework.web.multipart.MultipartException",
            "com.fasterxml.jackson.core.JsonProcessingException");
    private static final int CAUSES_MAX = 32;

    private HandledExceptions() {}

    /** Whether Spring has found no handler. A handler that throws the same may have had its effect. */
    static boolean isNoRoute(Throwable thrown) {
        return OF_ROUTING.contains(thrown.getClass().getName()) && Stream.of(thrown.getStackTrace()).limit(1)
                .anyMatch(frame -> frame.getClassName().startsWith("org.springframework.web.servlet."));
    }

    /** Whether the Callable that a controller has returned threw it, in its own thread. */
    static boolean isOfCallable(Throwable thrown) {
        return Stream.of(thrown.getStackTrace())
                .anyMatch(frame -> frame.getMethodName().startsWith("lambda$startCallableProcessing")
                        && frame.getClassName().equals("org.springframework.web.context.request.async.WebAsyncManager"));
    }

    /** Whether the status that was made of the exception says what happened. Otherwise the exception is a crash. */
    static boolean followsStatus(Throwable thrown, int status) {
        if (isAny(unwrap(thrown), OF_HTTP_CLIENTS)) {
            return FINAL_REFUSALS.contains(status); // Another service's 404 or 429 says nothing about the handler's earlier steps.
        }
        return status < 400 ? isDeliberate(thrown) : status < 500;
    }

    /** Whether the exception or a cause shows that the status is no verdict on the work. */
    static boolean hidesOutcome(Throwable thrown, int status) {
        return isOfRendering(thrown) || Stream.iterate(thrown, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX)
                .takeWhile(it -> !isAny(it, OF_PARSERS))
                .anyMatch(it -> isAny(it, OF_HTTP_CLIENTS)
                        ? !FINAL_REFUSALS.contains(status) || isAny(it, OF_FAILED_SERVERS) : isAny(it, OF_LOST_CALLS));
    }

    /** Whether Spring could not write what the handler has returned, as for an Accept that it cannot meet. */
    private static boolean isOfRendering(Throwable thrown) {
        return Stream.of(thrown.getStackTrace()).anyMatch(frame -> frame.getMethodName().equals("writeWithMessageConverters"));
    }

    private static boolean isAny(Throwable thrown, Set<String> names) {
        return names.stream().anyMatch(name -> Lazy.inherits(thrown.getClass(), name));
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
