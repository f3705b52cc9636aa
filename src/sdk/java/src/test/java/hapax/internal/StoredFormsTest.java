package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.Codec;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Seeded values have the forms and digests that stored records hold. A change of any would make retries mismatch. */
class StoredFormsTest {
    enum Side { BUY, SELL }

    sealed interface Entry {}

    record Debit(long cents, Side side) implements Entry {}

    record Credit(BigDecimal amount, Optional<String> note) implements Entry {}

    record Box<T>(T content, int count, List<Entry> entries) {}

    static class Base {
        Object inherited;
    }

    static final class Bean extends Base {
        Object own;
    }

    static final class Cached {
        transient int hash;
    }

    private static final List<String> TEXTS = List.of("", "a", "a/b~", "\"\\\n\u0001", "é€😀", "\ud83d", "x\ude00", "$type");
    private static final List<Object> LEAVES = Arrays.asList(null, true, 0, -7L, Long.MIN_VALUE, BigInteger.TEN.pow(19), 1.5, -0.0,
            1e21, 0.1f, Double.NaN, new BigDecimal("1.50"), new BigDecimal("1E+3"), 'c', Side.BUY, new UUID(1, 2), Instant.EPOCH,
            new byte[] {1}, new int[] {1, 2}, Optional.empty(), new Cached(), new CompletableFuture<>());

    private final Random random = new Random(1);

    private <T> T pick(List<T> all) {
        return all.get(random.nextInt(all.size()));
    }

    private Entry entry() {
        return random.nextBoolean() ? new Debit(random.nextLong() >> random.nextInt(64), pick(Arrays.asList(null, Side.SELL)))
                : new Credit(BigDecimal.valueOf(random.nextInt(), 2), Optional.of(pick(TEXTS)).filter(it -> !it.isEmpty()));
    }

    private Object value(int depth) {
        Supplier<List<Object>> some = () -> Stream.generate(() -> value(depth - 1)).limit(random.nextInt(4)).toList();
        return switch (random.nextInt(depth == 0 ? 3 : 9)) {
            case 0 -> pick(LEAVES);
            case 1 -> pick(TEXTS);
            case 2 -> entry();
            case 3 -> some.get();
            case 4 -> new LinkedHashSet<>(some.get());
            case 5 -> {
                var map = new LinkedHashMap<Object, Object>();
                some.get().forEach(it -> map.put(random.nextInt(5) > 0 ? pick(TEXTS) : pick(List.of(1, Side.BUY)), it));
                yield map;
            }
            case 6 -> {
                var bean = new Bean();
                bean.own = value(depth - 1);
                bean.inherited = value(0);
                yield bean;
            }
            default -> new Box<>(value(depth - 1), random.nextInt(), List.of(entry(), entry()));
        };
    }

    private static String attempt(Supplier<Object> form) {
        try {
            return String.valueOf(form.get());
        } catch (IllegalArgumentException | IllegalStateException e) {
            return e.getMessage();
        }
    }

    private static List<String> formsOf(Object value) {
        var core = new Core(null, null, null, Codec.standard(), null, 0);
        var declared = value instanceof Box ? Box.class : Types.widest(value);
        return List.of(attempt(() -> {
            Object sent = core.request(value).values().iterator().next();
            var types = new RequestTypes(value, sent);
            return List.of(Json.write(sent), types.digest(List.of("")), types.digest(List.of("/content", "/own/a")),
                    types.canNeverHave("/content/cents"), types.canNeverHave("/other"));
        }), attempt(() -> {
            String stored = Json.write(core.tree(value, declared));
            return List.of(stored, String.valueOf(new StandardCodec().decode(stored, declared)));
        }));
    }

    List<String> digests() {
        return IntStream.range(0, 4).mapToObj(_ -> {
            var forms = new ArrayList<String>();
            IntStream.range(0, 1000).forEach(_ -> forms.addAll(formsOf(value(3))));
            return Text.sha256(Json.write(forms).getBytes(UTF_8)).substring(0, 12);
        }).toList();
    }

    @Test
    void seededValuesKeepTheirForms() {
        assertEquals(List.of("51b551077561", "ed9e5a3b6d64", "da209d0749ab", "76d65e605b3f"), digests());
    }
}
