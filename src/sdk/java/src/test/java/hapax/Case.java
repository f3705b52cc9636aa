package hapax;

import static java.util.Objects.requireNonNullElse;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.harness.Environment;
import hapax.internal.Clock;
import hapax.internal.Json;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** One case of {@code cases.json}, with a key of its own. */
final class Case implements Callable<Void> {
    static final ExecutorService THREADS = Executors.newCachedThreadPool();

    private static final String OPERATION = "sdk.java";

    @SuppressWarnings("serial")
    private static final class Broken extends Exception {}

    @SuppressWarnings("serial")
    private static final class Declined extends Exception {
        Declined() {
            super("no money");
        }
    }

    private final Reply description;
    private final String key;
    private final Map<Object, Object> saved = new ConcurrentHashMap<>();

    Case(Reply description) {
        this.description = description;
        String random = UUID.randomUUID().toString().replace("-", "");
        key = description.number("key_age_ms").map(age -> "%012x7%s".formatted(System.currentTimeMillis() - age,
                random.substring(13))).orElse(random);
    }

    /** The process that is stopped at its work. */
    public static void main(String[] args) throws IOException {
        once(HapaxClient.create(), args[0], Environment.object(Json.parse(args[1]))).execute(execution -> {
            System.out.println("works");
            return System.in.read();
        });
    }

    @Override
    public Void call() throws Exception {
        for (Reply step : description.list("steps").stream().map(Environment::object).toList()) {
            var meanwhile = step.object("meanwhile").map(it -> CompletableFuture.runAsync(() -> send(it),
                    CompletableFuture.delayedExecutor(it.number("after_ms").orElseThrow(), TimeUnit.MILLISECONDS, THREADS)));
            if (step.object("stopped").isPresent()) {
                stopAtWork(step.members().get("stopped"));
            } else if (step.object("execute").isPresent()) {
                execute(step, step.object("execute").orElseThrow());
            } else if (step.object("listed").isPresent()) {
                var rows = client(step).build().records(Map.of("operation", OPERATION));
                var listed = new Reply(Map.of("revisions", step.members().get("listed")));
                assertEquals(List.of(listed.revisions()),
                        rows.filter(it -> it.key().equals(Key.of(key))).map(Row::revisions).toList());
            } else if (step.flag("reconcile")) {
                client(step).build().reconcile(OPERATION, Duration.ZERO,
                        doubt -> doubt.key().equals(Key.of(key)) ? found(doubt) : Optional.empty());
            } else {
                send(step);
            }
            meanwhile.ifPresent(CompletableFuture::join);
        }
        return null;
    }

    private static Optional<String> found(Doubt doubt) {
        return Optional.of("found " + digits(doubt.revision()).orElseThrow(() -> new NothingHappenedException("not found")));
    }

    private static Optional<String> digits(OptionalLong revision) {
        return revision.stream().mapToObj(Long::toString).findFirst();
    }

    /** The {@code current} or the {@code revision}, whichever the exception has. */
    private static OptionalLong revisionOf(Exception e) {
        if (e instanceof SupersededException superseded) {
            return superseded.current();
        } else if (e instanceof RevisionConflictException conflict) {
            return conflict.current();
        } else if (e instanceof InFlightException inFlight) {
            return inFlight.revision();
        }
        return e instanceof InDoubtException inDoubt ? inDoubt.revision() : OptionalLong.empty();
    }

    private static ClientBuilder client(Reply options) {
        return HapaxClient.builder()
                .nodes(options.text("faults").map(Environment::faulty).orElse(Environment.variable("HAPAX_NODES")));
    }

    private void send(Reply step) {
        var members = new HashMap<>(step.object("members").map(Reply::members).orElse(Map.of()));
        members.replaceAll((name, value) -> saved.getOrDefault(value, value));
        Verb verb = Verb.valueOf(step.text("call").orElseThrow().toUpperCase(Locale.ROOT));
        Reply reply;
        try {
            reply = client(step).build().call(verb, OPERATION, Key.of(key), members);
        } catch (HapaxException e) {
            reply = e.reply();
        }
        Map<String, Object> got = reply.members();
        assertEquals(step.name(), reply.name(), got::toString);
        step.object("answer").ifPresent(answer -> answer.members().forEach((name, value) -> assertEquals(value, got.get(name))));
        step.text("save").ifPresent(name -> saved.put("$" + name, got.get(name)));
    }

    private static Once<Object> once(HapaxClient client, String key, Reply options) {
        Key encoded = options.text("key_encoding").isPresent() ? Key.of(Base64.getDecoder().decode(key)) : Key.of(key);
        Object request = requireNonNullElse(plain(options.members().get("request")), Optional.empty());
        Once<Object> once = client.once(OPERATION, encoded, request, Object.class);
        options.number("wait_ms").map(Duration::ofMillis).ifPresent(once::waitUpTo);
        options.number("lease_ms").map(Duration::ofMillis).ifPresent(once::lease);
        options.text("first_sent").map(Instant::parse).ifPresent(once::firstSent);
        options.text("first_sent_from").ifPresent(source -> once.firstSentFromKey());
        options.revision("revision").ifPresent(once::revision);
        options.revision("expect").ifPresent(once::expect);
        if (options.flag("recover")) {
            once.recover(Duration.ZERO, Case::found);
        }
        return once.rejected(Declined.class).mark(!Boolean.FALSE.equals(options.members().get("mark")));
    }

    private void execute(Reply step, Reply options) throws Exception {
        Reply work = options.object("work").orElseThrow();
        var runs = new AtomicInteger();
        Object value = null;
        try (var gone = new Socket()) {
            gone.bind(new InetSocketAddress("127.0.0.1", 0));
            var nodes = Map.of("answers", Environment.variable("HAPAX_NODES"), "hangs", Environment.faulty("claim:hang*"),
                    "gone", "http://127.0.0.1:" + gone.getLocalPort());
            ClientBuilder client = client(options);
            if (!options.list("nodes").isEmpty()) {
                client.nodes(options.list("nodes").stream().map(nodes::get).toArray(String[]::new));
            }
            options.text("tenant").ifPresent(client::tenant);
            options.number("within_ms").map(Duration::ofMillis).ifPresent(client::timeout);
            long begun = Clock.now();
            Executed<Object> done = once(client.build(), key, options).execute(execution -> {
                runs.incrementAndGet();
                act(work, execution, begun);
                return end(work, execution);
            });
            assertEquals(step.members().get("replayed"), done.replayed());
            value = done.value();
        } catch (IllegalArgumentException e) {
            assertEquals(step.members().get("error"), "BadValue", e::toString);
        } catch (HapaxException | Broken e) {
            String name = e.getClass().getSimpleName().replace("HapaxException", "HapaxError").replace("Exception", "");
            assertEquals(step.members().get("error"), name, e::toString);
            assertEquals(step.text("current").or(() -> step.text("revision")), digits(revisionOf(e)));
            if (e instanceof RejectedException rejected) {
                value = rejected.result().orElseThrow().as(Object.class);
            } else if (e instanceof LostLeaseException lost) {
                value = lost.value(Object.class).orElseThrow();
            }
        }
        if (step.members().containsKey("value")) {
            assertArrayEquals(new Object[] {plain(step.members().get("value"))}, new Object[] {value});
        }
        assertEquals(work.number("return").equals(Optional.of(8L)) ? 0 : 1, runs.get());
    }

    private void act(Reply work, Execution execution, long begun) throws Exception {
        Map<String, Object> orders = work.members();
        if (orders.containsKey("checkpoint")) {
            execution.checkpoint(orders.get("checkpoint"));
        }
        if (orders.containsKey("mark")) {
            execution.mark();
        }
        if (orders.containsKey("mark_and_checkpoint")) {
            Future<?> marked = THREADS.submit(execution::mark);
            execution.checkpoint(orders.get("mark_and_checkpoint"));
            marked.get();
        }
        if (orders.get("takes_ms") instanceof Long ms) {
            assertFalse(execution.awaitLost(Duration.ofMillis(ms)));
        }
        if (orders.get("until_lost_ms") instanceof Long ms) {
            assertTrue(execution.awaitLost(Duration.ofMillis(ms + 10)), "reported late");
            assertTrue(Clock.now() - begun >= ms, "reported early");
        }
        work.list("calls").forEach(step -> send(Environment.object(step)));
        if (orders.get("lost_within_ms") instanceof Long ms) {
            assertTrue(execution.awaitLost(Duration.ofMillis(ms)));
        }
    }

    private static Object end(Reply work, Execution execution) throws Broken, Declined {
        return switch (work.text("raise").or(() -> work.text("return")).orElse("")) {
            case "Broken" -> throw new Broken();
            case "Declined" -> throw new Declined();
            case "Reject" -> throw new RejectException(work.members().get("with"));
            case "NothingHappened" -> throw new NothingHappenedException("the bank is closed");
            case "Mismatch" -> throw new MismatchException(new Reply(Map.of("reply", "mismatch")));
            case "last_checkpoint" -> execution.lastCheckpoint().orElseThrow().as(Object.class);
            case "revisions" -> execution.revision().orElseThrow() + " after " + digits(execution.previous()).orElse("none");
            case "something without a JSON form" -> new Object();
            case "300000 characters" -> "x".repeat(300_000);
            case "500 lists, one in another" -> Json.parse("[".repeat(500) + "]".repeat(500));
            default -> plain(work.members().get("return"));
        };
    }

    private static Object plain(Object value) {
        return value instanceof Map<?, ?> map && map.get("$bytes") instanceof String text
                ? Base64.getDecoder().decode(text) : value;
    }

    private void stopAtWork(Object options) throws Exception {
        var command = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-cp",
                System.getProperty("java.class.path"), Case.class.getName(), key, Json.write(options));
        command.environment().put("HAPAX_NODES", Environment.variable("HAPAX_NODES"));
        Process child = command.start();
        try {
            assertEquals("works", child.inputReader().readLine());
        } finally {
            child.destroyForcibly().waitFor();
        }
    }
}
