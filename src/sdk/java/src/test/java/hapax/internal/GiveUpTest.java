package hapax.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.HapaxClient;
import hapax.HapaxException;
import hapax.InDoubtException;
import hapax.Key;
import hapax.UnavailableException;
import hapax.harness.Relay;
import hapax.harness.Relay.Answer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;

/** A caller that ends without a grant leaves no doubt. */
class GiveUpTest extends BehindRelay {
    private static final long FAR_FUTURE_MS = Long.MAX_VALUE / 2;
    private static final Answer FORBIDDEN = Answer.problem(403, "forbidden", true);
    private static final Answer UNANSWERED = Answer.problem(401, "unauthenticated", false);

    /** Ends the repetition, which would outlive the test. */
    private static Answer finalRelease(Relay.Request request) throws IOException, InterruptedException {
        return request.forward().atLogTime(FAR_FUTURE_MS);
    }

    private void assertInterrupted(String state, String... verbs) {
        assertEquals("unavailable", executeNothing());
        assertTrue(Thread.interrupted());
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals(List.of(verbs), relay.verbs());
        assertEquals(state, state());
    }

    private void interruptTheClaim(boolean reachesTheNode) throws IOException {
        Thread caller = Thread.currentThread();
        start(request -> {
            if (request.is("release")) {
                return finalRelease(request);
            } else if (reachesTheNode) {
                request.forward();
            }
            caller.interrupt();
            return request.withhold();
        });
    }

    @Test
    void anInterruptBeforeTheSend() throws IOException {
        start(Relay.Request::forward);
        Thread.currentThread().interrupt();
        assertInterrupted("absent");
    }

    @Test
    void anInterruptBeforeTheGrant() throws IOException {
        interruptTheClaim(false);
        assertInterrupted("absent", "claim+mark", "release");
    }

    @Test
    void anInterruptAfterTheGrant() throws IOException {
        interruptTheClaim(true);
        assertInterrupted("open", "claim+mark", "release");
    }

    @Test
    void anInterruptAfterTheAnswer() throws IOException {
        start(Relay.Request::forward);
        var address = new Address(client.tenant(), "op", Key.of("k"), null);
        try (var claim = new Claim(client.core(), address, Map.of("request", 1))) {
            var lease = new Lease(client.core(), address, Map.of(), claim.send(true, Clock.now()), claim.sentAt());
            Thread.currentThread().interrupt();
            assertThrows(UnavailableException.class, () -> lease.begin(true));
        }
        assertTrue(Thread.interrupted());
        assertEquals(List.of("claim+mark", "release"), relay.verbs());
        assertEquals("open", state());
    }

    @Test
    void aTimeout() throws IOException, InterruptedException {
        var granted = new CountDownLatch(1);
        var released = new CountDownLatch(1);
        client = builder(request -> {
            if (request.is("claim")) {
                request.forward();
                granted.countDown();
                return request.withhold();
            }
            granted.await();
            Answer answer = finalRelease(request);
            released.countDown();
            return answer;
        }).timeout(Duration.ofSeconds(1)).build();
        assertEquals("unavailable", executeNothing());
        released.await();
        executeMarked(direct, "k");
        client.close();
    }

    @Test
    void aRefusalAfterABrokenConnection() throws IOException {
        assertFreedAfter(null, FORBIDDEN);
    }

    @Test
    void aRefusalAfterAnIndefiniteError() throws IOException {
        assertFreedAfter(Answer.problem(504, "deadline", false), FORBIDDEN);
    }

    @Test
    void aRefusalOfTheFallbackAfterAnErrorPage() throws IOException {
        assertFreedAfter(new Answer(502, Map.of(), null), Answer.problem(409, "too_late", true), FORBIDDEN);
    }

    @Test
    void aRefusalOfTheWait() throws IOException {
        assertFreedAfter(null, Answer.problem(409, "in_flight", true), FORBIDDEN);
    }

    /** The first claim is granted, but the claims get these answers. */
    private void assertFreedAfter(Answer... answers) throws IOException {
        start(request -> {
            if (request.is("release")) {
                return request.number() == 1 ? Answer.problem(503, "unavailable", true) : finalRelease(request);
            } else if (request.number() == 1) {
                request.forward();
            }
            return answers[request.number() - 1];
        });
        assertEquals("forbidden", executeNothing());
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals("open", state());
        assertEquals(0, client.core().marks().givingUp().get());
    }

    @Test
    void theDoubtOfALostGrantIsNotReported() throws IOException {
        start(request -> {
            if (request.is("release")) {
                return finalRelease(request);
            } else if (!request.is("claim") || request.number() > 1) {
                return request.forward();
            }
            request.body().put("lease_ms", 1000);
            request.forward();
            assertThrows(InDoubtException.class, () -> direct.once("op", "k", 1, Long.class).execute(it -> 7L));
            return Answer.problem(504, "deadline", false);
        });
        executeMarked(client, "k");
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals(List.of("claim+mark", "claim+mark", "release"), relay.verbs().subList(0, 3));
        assertEquals(2, relay.verbs().stream().filter("release"::equals).count());
    }

    @Test
    void theDoubtOfAnotherIsReported() throws IOException {
        assertInDoubt(GiveUpTest::finalRelease);
    }

    @Test
    void aDoubtWhoseReleaseFailsIsReported() throws IOException {
        assertInDoubt(request -> FORBIDDEN);
    }

    private void assertInDoubt(Relay.Handler release) throws IOException {
        assertThrows(IOException.class, () -> direct.once("op", "k", 1, Long.class).execute(it -> {
            throw new IOException();
        }));
        start(request -> request.is("release") ? release.handle(request)
                : request.number() == 1 ? Answer.problem(504, "deadline", false) : request.forward());
        assertEquals("in_doubt", executeNothing());
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals(List.of("claim+mark", "claim+mark", "release", "release"), relay.verbs());
    }

    @Test
    void sendsThatHadNoEffectNeedNoRelease() throws IOException {
        try (var refusing = new Socket()) {
            refusing.bind(new InetSocketAddress("127.0.0.1", 0));
            client = builder(request -> request.number() == 1
                    ? Answer.problem(503, "unavailable", true) : Answer.problem(400, "invalid", true).with("field", "label"))
                    .nodes("http://127.0.0.1:" + refusing.getLocalPort(), relay.url()).build();
            assertEquals("invalid", executeNothing());
        }
        client.close();
        assertEquals(List.of("claim+mark", "claim+mark"), relay.verbs());
    }

    @Test
    void aClaimThatArrivesAfterItsReleaseIsFreed() throws IOException, InterruptedException {
        var replies = new LinkedBlockingQueue<Object>();
        start(request -> {
            if (request.is("claim")) {
                return UNANSWERED;
            }
            Relay.Request delayed = relay.requests().get(0);
            long notAfterMs = (Long) delayed.body().get("not_after_ms");
            Answer answer = request.forward();
            replies.add(request.number() == 3 ? "past not_after" : answer.body().get("reply"));
            if (request.number() == 1) {
                replies.add(delayed.forward().body().get("reply"));
            }
            return answer.atLogTime(request.number() == 3 ? notAfterMs + 1 : notAfterMs); // The client sleeps for the difference.
        });
        executeNothing();
        assertEquals(List.of("fenced", "granted", "released", "past not_after"),
                Arrays.asList(replies.take(), replies.take(), replies.take(), replies.take()));
        assertEquals("open", state());
    }

    @Test
    void aClusterThatRefusesTheReleaseIsNotAskedAgain() throws IOException {
        start(request -> request.is("claim") ? UNANSWERED : FORBIDDEN);
        executeNothing();
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals(List.of("claim+mark", "release"), relay.verbs());
        assertEquals(0, client.core().marks().givingUp().get());
    }

    @Test
    void aReleaseIsRepeatedAfterVersion() throws IOException {
        refuseTheFirstRelease(Answer.problem(503, "version", true));
        executeNothing();
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertEquals(List.of("claim+mark", "release", "release"), relay.verbs());
        assertEquals("open", state());
    }

    @Test
    void aProgramThatExitsWithoutClosing() throws IOException, InterruptedException {
        refuseTheFirstRelease(Answer.problem(429, "quota", true));
        var java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        Process program = new ProcessBuilder(java, "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
                Exiting.class.getName(), relay.url(), direct.tenant()).redirectErrorStream(true).start();
        try {
            assertEquals(0, program.waitFor(), new String(program.getInputStream().readAllBytes()));
        } finally {
            program.destroyForcibly();
        }
        assertEquals("open", state());
    }

    static final class Exiting {
        public static void main(String[] args) {
            var client = HapaxClient.builder().nodes(args[0]).tenant(args[1]).build();
            assertThrows(HapaxException.class, () -> client.once("op", "k", 1, Long.class).execute(it -> 7L));
        }
    }

    /** The claim is granted, but unanswered. */
    private void refuseTheFirstRelease(Answer refusal) throws IOException {
        start(request -> {
            if (request.is("release")) {
                return request.number() == 1 ? refusal : finalRelease(request);
            }
            request.forward();
            return UNANSWERED;
        });
    }

    @Test
    void claimsAskForNoMarkWhileTooManyAreGivenUp() throws IOException {
        var mayAnswer = new CountDownLatch(1);
        start(request -> {
            if (request.is("claim")) {
                return UNANSWERED;
            }
            mayAnswer.await();
            return finalRelease(request);
        });
        Marks marks = client.core().marks();
        marks.givingUp().set(Marks.GIVING_UP_MAX - 1);
        executeNothing();
        executeNothing();
        assertEquals(List.of("claim+mark", "claim"), relay.verbs().stream().filter(it -> it.startsWith("claim")).toList());
        assertFalse(client.close(Duration.ZERO));
        mayAnswer.countDown();
        assertTrue(client.close(Duration.ofSeconds(30)));
        assertTrue(marks.mayAsk());
    }
}
