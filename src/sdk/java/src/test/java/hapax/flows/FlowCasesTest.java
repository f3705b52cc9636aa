package hapax.flows;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.HapaxException;
import hapax.Key;
import hapax.NothingHappenedException;
import hapax.RejectException;
import hapax.RejectedException;
import hapax.Reply;
import hapax.Run;
import hapax.Step;
import hapax.Verb;
import hapax.harness.Environment;
import hapax.internal.Json;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** The flows of every SDK. A case's name is its key. */
class FlowCasesTest extends WithFlows {
    private final Map<String, String> stepKeys = new HashMap<>();

    @TestFactory
    Stream<DynamicTest> cases() throws IOException {
        return Environment.object(Json.parse(Environment.read("../flow-cases.json"))).list("cases").stream()
                .map(Environment::object).map(description -> {
                    String name = description.text("name").orElseThrow();
                    return DynamicTest.dynamicTest(name, () -> {
                        stepKeys.clear();
                        description.list("attempts").forEach(attempt -> check(name, Environment.object(attempt)));
                    });
                });
    }

    private void check(String key, Reply attempt) {
        effects.clear();
        assertEquals(Arrays.asList(attempt.text("gets").orElseThrow(), attempt.members().get("result")), outcome(key, attempt));
        assertEquals(attempt.list("ran"), effects);
        assertEquals(attempt.flag("blocked"), isBlocked(key));

        attempt.object("verdict").ifPresent(verdict -> {
            var members = new HashMap<>(verdict.members());
            members.putAll(Map.of("token", row(key).token(), "reason", "a test"));
            client.call(Verb.RESOLVE, "pay", Key.of(key), members);
        });
    }

    private List<Object> outcome(String key, Reply attempt) {
        try {
            return List.of("success", flow((_, run) -> {
                var values = new ArrayList<Object>();
                attempt.list("steps").forEach(step -> values.add(take(run, Environment.object(step))));
                return act(attempt.text("then").orElse("return"), values);
            }).execute(key).value());
        } catch (RejectedException e) {
            return List.of("rejected", e.result().orElseThrow().as(Object.class));
        } catch (HapaxException e) {
            return Arrays.asList(e.reply().name(), null);
        } catch (ArithmeticException e) {
            return Arrays.asList("own", null);
        }
    }

    private Object take(Run run, Reply description) {
        String name = description.text("name").orElseThrow();
        try {
            if (description.text("kind").orElse("step").equals("read")) {
                return run.read(name, Object.class, () -> work(description));
            }
            Step<Object> step = run.step(name);
            description.number("repeat_within_ms").map(Duration::ofMillis).ifPresent(step::repeatWithin);
            description.text("lookup").ifPresent(does -> step.lookup(Duration.ZERO, key -> {
                assertEquals(stepKeys.get(name), key);
                return Optional.of(act(does, "found"));
            }));
            return step.call(key -> {
                assertEquals(stepKeys.computeIfAbsent(name, _ -> key), key);
                return work(description);
            });
        } catch (RuntimeException e) {
            if (!description.flag("catch")) {
                throw e;
            }
            return "caught";
        }
    }

    private Object work(Reply step) {
        effects.add(step.text("name").orElseThrow());
        return act(step.text("does").orElseThrow(), step.members().get("value"));
    }

    private static Object act(String does, Object value) {
        return switch (does) {
            case "reject" -> throw new RejectException(value);
            case "nothing_happened", "nothing" -> throw new NothingHappenedException("as the case says");
            case "fail", "unknown" -> throw new ArithmeticException();
            default -> value;
        };
    }
}
