package hapax.spring.method;

import hapax.Database;
import hapax.HapaxClient;
import hapax.Key;
import hapax.Once;
import hapax.TypeRef;
import hapax.internal.Check;
import hapax.spring.Idempotent;
import hapax.spring.transaction.Watch;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.TemporalAccessor;
import java.util.ArrayList;
import java.util.Date;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.beans.factory.config.ConfigurableBeanFactory;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.expression.EvaluationContext;
import org.springframework.expression.ExpressionException;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.function.SingletonSupplier;

/** A method with its checked annotation. */
final class IdempotentMethod {
    /** What differs when a message is sent again. */
    private static final Pattern OF_A_DELIVERY = Pattern.compile("\\b(offset|deliveryTag|getDeliveryTag)\\b");

    final String operation;
    final ResultType result;
    final boolean onlyDatabase;
    final boolean isTransaction;

    private final Expressions expressions;
    private final Function<EvaluationContext, Object> key;
    private final Optional<Function<EvaluationContext, Object>> tenant;
    private final Optional<Function<EvaluationContext, Object>> firstSent;
    private final List<Function<EvaluationContext, Object>> compared;
    private final List<Function<Object[], Object>> payloads;
    private final List<Class<? extends Exception>> retryable;
    private final List<Class<? extends Exception>> rejected;
    private final Optional<Lookup> lookup;
    private final Duration waitMax;
    private final Duration repeatWithin;
    private final Supplier<Database> database;
    private final boolean isListener;

    /** Throws {@link IllegalArgumentException} with the remedy. */
    IdempotentMethod(Method method, Class<?> owner, ConfigurableBeanFactory beans) {
        Idempotent annotation = AnnotatedElementUtils.findMergedAnnotation(method, Idempotent.class);
        boolean isAsync = Stream.of(method, owner).anyMatch(it -> Libraries.isAnnotated(it, Async.class.getName()));
        isListener = Libraries.isAnnotated(method, "org.springframework.kafka.annotation.KafkaListener",
                "org.springframework.kafka.annotation.KafkaHandler", "org.springframework.amqp.rabbit.annotation.RabbitListener",
                "org.springframework.amqp.rabbit.annotation.RabbitHandler");
        checkProxy(method, owner);
        Check.that(!isListener || !isAsync, "an @Async listener acknowledges before its work: raise its concurrency instead");
        Check.that(!isListener || !OF_A_DELIVERY.matcher(annotation.key()).find(),
                "each copy of a message has its own offset or tag: take the key from the payload");

        operation = Check.operation(beans.resolveEmbeddedValue(annotation.operation()));
        result = ResultType.of(method, owner, isAsync);
        onlyDatabase = annotation.onlyDatabase();
        retryable = List.of(annotation.retryable());
        rejected = List.of(annotation.rejected());
        waitMax = duration(annotation.waitUpTo(), beans);

        repeatWithin = duration(annotation.repeatWithin(), beans);
        isTransaction = annotation.transaction();
        database = SingletonSupplier.of(() -> beans.getBean(Database.class));
        Check.that(!isTransaction || (repeatWithin == null && !onlyDatabase),
                "transaction must not be combined with repeatWithin or onlyDatabase");

        expressions = new Expressions(method, beans);
        key = expressions.key(annotation.key());
        tenant = given(annotation.tenant()).map(text -> expressions.id("tenant", text));
        firstSent = given(annotation.firstSent()).map(text -> expressions.value("firstSent", text));
        compared = Stream.of(annotation.compare()).map(text -> expressions.value("compare", text)).toList();
        payloads = compared.isEmpty() ? Payloads.of(method) : List.of();

        Check.that(!compared.isEmpty() || !payloads.isEmpty(),
                "it has no argument to compare: name what counts in compare, or write compare = \"{}\" if nothing does");

        Duration after = duration(annotation.recoverAfter(), beans);
        lookup = given(annotation.recover()).map(name -> Lookup.find(name, method, owner, result, after));
        Check.that(after == null || lookup.isPresent(), "recoverAfter needs recover");
    }

    static boolean isOverridable(Method method) {
        return (method.getModifiers() & (Modifier.PRIVATE | Modifier.FINAL | Modifier.STATIC)) == 0;
    }

    private static void checkProxy(Method method, Class<?> owner) {
        boolean isVisible = (method.getModifiers() & (Modifier.PUBLIC | Modifier.PROTECTED)) != 0
                || method.getDeclaringClass().getPackageName().equals(owner.getPackageName());
        Check.that(isOverridable(method) && isVisible, "no proxy sees its calls: make it public, and neither final nor static");
        Check.that(!Modifier.isFinal(owner.getModifiers()) || Proxy.isProxyClass(owner),
                "a final class has no proxy: remove final");
    }

    private static Optional<String> given(String attribute) {
        return Optional.of(attribute).filter(text -> !text.isEmpty());
    }

    /** Null if it is not given. */
    private static Duration duration(String attribute, ConfigurableBeanFactory beans) {
        return given(attribute).map(beans::resolveEmbeddedValue).map(text -> {
            Check.that(!text.matches("-.*|0*[1-9][0-9]*"), text + " is not a time such as 30s or 15m");
            return DurationStyle.detectAndParse(text);
        }).orElse(null);
    }

    /** The claim of one call. */
    Once<Object> once(HapaxClient client, MethodInvocation call) {
        Once<Object> once;
        try {
            once = ofArguments(client, call.getArguments());
        } catch (IllegalArgumentException | ExpressionException | DateTimeException e) {
            throw new InvalidCallException(operation, e);
        }
        retryable.forEach(once::retryable);
        rejected.forEach(once::rejected);
        lookup.ifPresent(it -> once.recover(it.after(), doubt -> it.call((ProxyMethodInvocation) call, doubt)));
        Optional.ofNullable(repeatWithin).ifPresent(once::repeatWithin);
        if (isTransaction) {
            once.transaction(database.get());
        }

        if (waitMax != null) {
            once.waitUpTo(waitMax);
        } else if (isListener || Watch.isInTransaction()) {
            once.waitUpTo(Duration.ZERO); // A wait would hold a partition, or a connection of the pool.
        }
        return once;
    }

    private Once<Object> ofArguments(HapaxClient client, Object[] arguments) {
        EvaluationContext context = expressions.context(arguments);
        Object id = key.apply(context);
        Key claimed = id instanceof byte[] bytes ? Key.of(bytes) : Key.of(id.toString());
        HapaxClient owner = tenant.map(it -> client.withTenant(it.apply(context).toString())).orElse(client);

        var parts = new ArrayList<Object>();
        compared.forEach(it -> parts.add(it.apply(context)));
        Check.that(compared.isEmpty() || parts.stream().anyMatch(Objects::nonNull),
                "compare gives only null, so every call with this key would count as the same: check its spelling");
        payloads.forEach(it -> parts.add(it.apply(arguments)));

        Object request = parts.size() == 1 ? Optional.ofNullable(parts.get(0)).orElse(Optional.empty()) : parts;
        Once<Object> once = owner.once(operation, claimed, request, TypeRef.of(result.type()));
        firstSent.ifPresent(it -> once.firstSent(instant(it.apply(context))));
        return once;
    }

    private static Instant instant(Object time) {
        if (time instanceof Long millis) {
            return Instant.ofEpochMilli(millis);
        } else if (time instanceof Date date) {
            return Instant.ofEpochMilli(date.getTime());
        } else if (time instanceof String text) {
            return Instant.parse(text);
        }
        Check.that(time instanceof TemporalAccessor, "firstSent is null, or no time");
        return Instant.from((TemporalAccessor) time);
    }
}
