package hapax.spring.consumer;

import hapax.internal.QueuedAt;
import hapax.spring.HapaxProperties;
import java.util.Date;
import java.util.OptionalLong;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.aopalliance.aop.Advice;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageProperties;
import org.springframework.amqp.rabbit.listener.AbstractMessageListenerContainer;

/** Dates the claims that a listener makes for a message. */
record RabbitTimes(HapaxProperties.Consumers options) implements MethodInterceptor {
    /** What the broker adds if it is set up to. */
    private static final String OF_BROKER = "timestamp_in_ms";

    /** A container's advice is around each call of its listener, with the channel and the message as arguments. */
    static void add(AbstractMessageListenerContainer container, Advice[] own, HapaxProperties.Consumers options) {
        container.setAdviceChain(Stream.concat(Stream.ofNullable(own).flatMap(Stream::of), Stream.of(new RabbitTimes(options)))
                .toArray(Advice[]::new));
    }

    static OptionalLong of(MessageProperties properties) {
        LongStream headers = Stream.of(MessageTimes.HEADER, OF_BROKER).map(properties.getHeaders()::get)
                .flatMapToLong(MessageTimes::parse);
        LongStream property = Stream.ofNullable(properties.getTimestamp()).mapToLong(Date::getTime);
        return MessageTimes.earliest(LongStream.concat(headers, property));
    }

    @Override
    public Object invoke(MethodInvocation call) throws Throwable {
        try {
            if (call.getArguments()[1] instanceof Message message) {
                MessageTimes.enter(of(message.getMessageProperties()), options);
            }
            return call.proceed();
        } finally {
            QueuedAt.clear();
        }
    }
}
