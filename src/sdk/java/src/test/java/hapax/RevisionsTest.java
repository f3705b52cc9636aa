package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import hapax.harness.Environment;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** Revisions, beyond the cases of every SDK. */
class RevisionsTest {
    private final HapaxClient client = Environment.client().build();

    private Reply call(Verb verb, Map<String, ?> members) {
        return client.call(verb, "op", Key.of("k"), members);
    }

    @Test
    void whatIsNoRevisionIsRefusedByTheClient() {
        List<Object> values = Arrays.asList(null, -1, BigInteger.TWO.pow(63), "9223372036854775808", 1.5, 7.0, Double.NaN,
                BigDecimal.ONE, true, '7', "", " 7", "+7", "1e3", "\u0667");
        for (Object value : values) {
            assertThrows(IllegalArgumentException.class, () -> call(Verb.CLAIM, Collections.singletonMap("revision", value)));
            if (value != null) {
                assertThrows(IllegalArgumentException.class, () -> call(Verb.CLAIM, Map.of("revision", 99, "expect", value)));
            }
        }
        assertThrows(IllegalArgumentException.class, () -> call(Verb.CLAIM, Map.of("revision", 7, "expect", 7)));
    }

    @Test
    void aLongIsNotRounded() {
        client.once("op", "k", 1, Long.class).revision(Long.MAX_VALUE - 1).execute(execution -> 1L);
        Reply grant = call(Verb.CLAIM, Map.of("request", 1, "revision", Long.MAX_VALUE, "expect", Long.MAX_VALUE - 1));
        var before = OptionalLong.of(Long.MAX_VALUE - 1);
        assertEquals(before, grant.revision("previous"));
        assertEquals(new Revisions(Long.MAX_VALUE, before, before), call(Verb.GET, Map.of()).revisions().orElseThrow());
    }

    @Test
    void aNestedCallNamesTheRevisionThatRuns() {
        Once<Long> inner = client.once("op", "k", 1, Long.class).revision(8);
        Executed<Long> done = client.once("op", "k", 1, Long.class).revision(7)
                .execute(outer -> assertThrows(InFlightException.class, () -> inner.execute(it -> 8L)).revision().orElseThrow());
        assertEquals(7, done.value());
    }
}
