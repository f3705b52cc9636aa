package hapax.spring.method;

import hapax.internal.Check;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.springframework.core.MethodParameter;
import org.springframework.core.annotation.AnnotatedMethod;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** What is compared of a call by default: its arguments, without the envelope of a message, which differs for each copy. */
final class Payloads {
    private static final Map<String, String> GETTERS = Map.of(
            "org.apache.kafka.clients.consumer.ConsumerRecord", "value",
            "org.springframework.messaging.Message", "getPayload",
            "org.springframework.amqp.core.Message", "getBody");

    private Payloads() {}

    /** One function of the arguments for each that counts. */
    static List<Function<Object[], Object>> of(Method method) {
        var parts = new ArrayList<Function<Object[], Object>>();
        for (MethodParameter parameter : new AnnotatedMethod(method).getMethodParameters()) {
            Class<?> type = parameter.getParameterType();
            Check.that(!isContext(type), "a " + type.getSimpleName() + " cannot be compared: name what counts in compare");
            if (!isEnvelope(parameter)) {
                UnaryOperator<Object> payload = payloadOf(type);
                parts.add(arguments -> payload.apply(arguments[parameter.getParameterIndex()]));
            }
        }
        return parts;
    }

    private static UnaryOperator<Object> payloadOf(Class<?> type) {
        Method getter = GETTERS.keySet().stream().filter(name -> Libraries.isAny(type, name)).findAny()
                .map(name -> ClassUtils.getMethod(type, GETTERS.get(name))).orElse(null);
        return argument -> getter == null || argument == null ? argument : ReflectionUtils.invokeMethod(getter, argument);
    }

    private static boolean isEnvelope(MethodParameter parameter) {
        return Stream.of(parameter.getParameterAnnotations())
                .anyMatch(it -> it.annotationType().getName().startsWith("org.springframework.messaging.handler.annotation.Header"))
                || Libraries.isAny(parameter.getParameterType(), "org.springframework.messaging.MessageHeaders",
                        "org.springframework.messaging.support.MessageHeaderAccessor",
                        "org.springframework.kafka.listener.adapter.ConsumerRecordMetadata",
                        "org.springframework.kafka.support.Acknowledgment", "org.apache.kafka.clients.consumer.Consumer",
                        "org.springframework.amqp.core.MessageProperties", "com.rabbitmq.client.Channel");
    }

    private static boolean isContext(Class<?> type) {
        return Libraries.isAny(type, "java.security.Principal", "jakarta.servlet.ServletRequest", "jakarta.servlet.ServletResponse",
                "org.springframework.validation.Errors", "org.springframework.ui.Model");
    }
}
