package hapax.starter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.spring.Idempotent;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.Flow;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.autoconfigure.ssl.SslAutoConfiguration;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.web.context.request.async.DeferredResult;

@Timeout(120)
class StartAndStopTest {
    static class Final {
        @Idempotent(operation = "op", key = "#id")
        public final void pay(String id) {}
    }

    static class Private {
        @Idempotent(operation = "op", key = "#id")
        private void pay(String id) {}
    }

    static class Reactive {
        @Idempotent(operation = "op", key = "#id")
        public Flow.Publisher<String> pay(String id) {
            return null;
        }
    }

    static class Deferred {
        @Idempotent(operation = "op", key = "#id")
        public DeferredResult<String> pay(String id) {
            return null;
        }
    }

    static class Constant {
        @Idempotent(operation = "op", key = "'id'")
        public void pay(String id) {}
    }

    static class Misspelt {
        @Idempotent(operation = "op", key = "#idd")
        public void pay(String id) {}
    }

    static class BareTenant {
        @Idempotent(operation = "op", key = "#id", tenant = "acme")
        public void pay(String id) {}
    }

    static class NoTime {
        @Idempotent(operation = "op", key = "#id", recover = "pay")
        public void pay(String id) {}
    }

    static class NoUnit {
        @Idempotent(operation = "op", key = "#id", waitUpTo = "15")
        public void pay(String id) {}
    }

    static class NoCodec {
        @Idempotent(operation = "op", key = "#id")
        public StringBuilder pay(String id) {
            return null;
        }
    }

    static class OnlyAHeader {
        @Idempotent(operation = "op", key = "#id")
        public void pay(@Header String id) {}
    }

    static class Slow {
        @Idempotent(operation = "op", key = "#id", compare = "1")
        public void pay(String id, Runnable work) {
            work.run();
        }
    }

    @Test
    void whatCannotBeProtectedFailsAtTheStart() {
        Apps.assertDoesNotStart("neither final nor static", Apps.bare(Final.class));
        Apps.assertDoesNotStart("make it public", Apps.bare(Private.class));
        Apps.assertDoesNotStart("before its work is over", Apps.bare(Reactive.class));
        Apps.assertDoesNotStart("before its work is over", Apps.bare(Deferred.class));
        Apps.assertDoesNotStart("names no parameter: use #id", Apps.bare(Constant.class));
        Apps.assertDoesNotStart("#idd in key is no parameter", Apps.bare(Misspelt.class));
        Apps.assertDoesNotStart("write #parameter, or 'text'", Apps.bare(BareTenant.class));
        Apps.assertDoesNotStart("needs recoverAfter", Apps.bare(NoTime.class));
        Apps.assertDoesNotStart("not a time such as", Apps.bare(NoUnit.class));
        Apps.assertDoesNotStart("cannot rebuild", Apps.bare(NoCodec.class));
        Apps.assertDoesNotStart("no argument to compare", Apps.bare(OnlyAHeader.class));
    }

    @Test
    void aStopWaitsForRunningWork() throws InterruptedException {
        var context = Apps.bare(Slow.class).run();
        var slow = context.getBean(Slow.class);
        context.stop();
        context.start();

        var closing = new Thread(context::close);
        slow.pay("stop", () -> Assertions.assertDoesNotThrow(() -> {
            closing.start();
            Apps.until(() -> closing.getState() == Thread.State.TIMED_WAITING || !closing.isAlive());
            assertTrue(context.isActive());
        }));
        closing.join();
    }

    @Test
    void anSslBundleReachesASecureNode() {
        String bundle = "spring.ssl.bundle.pem.shop.";
        var app = Apps.bare(Slow.class, SslAutoConfiguration.class).properties("hapax.ssl-bundle=shop",
                "hapax.nodes=${SECURE_NODE}", bundle + "truststore.certificate=file:${SECURE_USER}/ca.crt",
                bundle + "keystore.certificate=file:${SECURE_USER}/own.crt",
                bundle + "keystore.private-key=file:${SECURE_USER}/own.key");
        try (var context = app.run()) {
            context.getBean(Slow.class).pay("secure", () -> {});
            assertEquals("completed", Apps.state(context, "secure"));
        }
        Apps.assertDoesNotStart("must begin with https", Apps.bare().properties("hapax.ssl-bundle=shop"));
    }

    @Test
    void healthIsDownWithoutANode() throws Exception {
        try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                var context = Apps.bare().properties("hapax.nodes=http://127.0.0.1:" + silent.getLocalPort()).run()) {
            Object indicator = context.getBean("hapaxHealthIndicator");
            assertTrue(indicator.getClass().getInterfaces()[0].getMethod("health").invoke(indicator).toString().startsWith("DOWN"));
        }
    }
}
