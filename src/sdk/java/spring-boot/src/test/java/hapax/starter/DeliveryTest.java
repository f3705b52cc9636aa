package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.HapaxException;
import hapax.RejectedException;
import hapax.Reply;
import hapax.internal.Replies;
import hapax.spring.HapaxProperties;
import hapax.spring.consumer.Delivery;
import hapax.spring.consumer.Delivery.Step;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DeliveryTest {
    private static Delivery delivery(boolean keepsOrder) {
        return new Delivery(new HapaxProperties.Consumers(Duration.ofMillis(10), keepsOrder, null));
    }

    private static HapaxException refusal(String name, String outcome) {
        return Replies.exception(new Reply(Map.of("reply", name, "outcome", outcome)));
    }

    @Test
    void onlyWhatIsOverIsAcknowledged() {
        Map.of(refusal("spent", "success"), Step.ACKNOWLEDGE, refusal("spent", ""), Step.REVIEW,
                refusal("invalid", ""), Step.REVIEW,
                new RejectedException(refusal("replayed", "rejected").reply(), null, null), Step.ACKNOWLEDGE,
                new RejectedException(refusal("replayed", "error").reply(), null, null), Step.REVIEW,
                new IllegalStateException(refusal("superseded", "")), Step.REVIEW, refusal("superseded", ""), Step.ACKNOWLEDGE,
                refusal("mismatch", ""), Step.REVIEW, refusal("in_doubt", ""), Step.PARK, refusal("new", ""), Step.TRY_LATER)
                .forEach((failure, step) -> assertEquals(step, delivery(false).next(failure, 0), failure::toString));
        assertEquals(Step.TRY_LATER, delivery(true).next(refusal("in_doubt", ""), 0));
    }

    @Test
    void aDoubtAfterAnOutageGetsOneMoreTry() {
        Delivery delivery = delivery(false);
        assertEquals(List.of(Step.TRY_LATER, Step.TRY_LATER, Step.PARK),
                Stream.of("unavailable", "in_doubt", "in_doubt").map(it -> delivery.next(refusal(it, ""), 0)).toList());
    }

    @Test
    void anOutageDoesNotCountAgainstAMessage() {
        Delivery delivery = delivery(false);
        var failure = new IOException();
        assertEquals(Step.TRY_LATER, delivery.next(failure, 0));
        assertEquals(Step.TRY_LATER, delivery.next(new CompletionException(refusal("unavailable", "")), 1000));
        assertEquals(Step.TRY_LATER, delivery.next(failure, 2000));
        assertEquals(Step.PARK, delivery.next(failure, 2010));
    }
}
