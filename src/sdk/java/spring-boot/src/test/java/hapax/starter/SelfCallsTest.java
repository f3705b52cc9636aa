package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.spring.Idempotent;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.Lazy;

/** No proxy sees a call through {@code this}. */
@Timeout(120)
class SelfCallsTest {
    static class Bank {
        @Idempotent(operation = "op", key = "#key")
        public long charge(String key, long amount) {
            return Apps.run(key);
        }
    }

    static class Direct extends Bank {
        public void checkout(String key, long[] prices, double rate) {
            try {
                charge(key == null ? "none" : key + prices.length, switch (prices.length) {
                    case 0 -> 0;
                    default -> (long) ((prices[0] += 2L << prices.length) * rate) - (rate > 1 ? 1 : 0);
                });
            } catch (IllegalStateException e) {
                Apps.run(key);
            }
        }
    }

    static class InALambda extends Bank {
        public void checkout(List<String> keys) {
            keys.forEach(key -> this.charge(key, 1));
        }
    }

    static class ByReference extends Bank {
        public void checkout(Map<String, Long> orders) {
            orders.forEach(this::charge);
        }
    }

    static class InAnInnerClass extends Bank {
        public Runnable checkout(String key) {
            return new Runnable() {
                @Override
                public void run() {
                    charge(key, 1);
                }
            };
        }
    }

    interface Template<T> {
        void pay(T key);

        default void checkout(T key) {
            pay(key);
        }
    }

    static class InADefaultMethod implements Template<String> {
        @Override
        @Idempotent(operation = "op", key = "#key")
        public void pay(String key) {}
    }

    static class ThroughItsProxy extends Bank implements Consumer<String> {
        @Lazy
        @Autowired
        ThroughItsProxy self;

        @Override
        public long charge(String key, long amount) {
            return super.charge(key, amount);
        }

        @Override
        @Idempotent(operation = "op", key = "#key")
        public void accept(String key) {}

        public void checkout(String key) {
            self.charge(key, fee(this, self.charge(key, 1)));
            Map.of(key, 1L).forEach(self::charge);
            charge(key);
        }

        private long fee(Object owner, long amount) {
            return owner == this ? 1 : amount;
        }

        void charge(String overloaded) {}
    }

    @Test
    void aBeanThatCallsItsOwnMethodDoesNotStart() {
        for (Class<?> bean : List.of(Direct.class, InALambda.class, ByReference.class, InAnInnerClass.class,
                InADefaultMethod.class)) {
            Apps.assertDoesNotStart("call it through another bean", Apps.bare(bean));
        }
    }

    @Test
    void aCallThroughItsProxyChargesOnce() {
        String key = UUID.randomUUID().toString();
        try (var context = Apps.bare(ThroughItsProxy.class).run()) {
            context.getBean(ThroughItsProxy.class).checkout(key);
        }
        assertEquals(1, Apps.runs(key));
    }
}
