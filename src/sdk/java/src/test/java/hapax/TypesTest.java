package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.fail;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import hapax.harness.Environment;
import hapax.harness.Logs;
import hapax.jackson.JacksonCodec;
import java.io.IOException;
import java.sql.Timestamp;
import java.time.Duration;
import java.time.ZoneId;
import java.util.Date;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Types that change between a call and its retry, or that cannot be read back. */
class TypesTest {
    private final HapaxClient standard = Environment.client().build();
    private final HapaxClient lenient = Environment.client().codec(new JacksonCodec(new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES).setDefaultPropertyInclusion(JsonInclude.Include.NON_NULL)))
            .build();

    record Receipt(String id, Long amount) {}

    record Renamed(String id, Long total) {}

    record Aliased(String id, @JsonAlias("amount") Long total) {}

    record Added(String id, Long amount, String note, Integer fee) {}

    record WithFee(String id, Long amount, int fee) {}

    record WithFlag(String id, Long amount, boolean isPaid) {}

    @JsonInclude(JsonInclude.Include.NON_DEFAULT)
    record Sparse(String id, long amount) {}

    record Removed(String id) {}

    sealed interface Entry<T> {}

    record Credit<T>(T amount) implements Entry<T> {}

    record Debit<T>(T amount) implements Entry<T> {}

    record Page<T>(List<T> items, Optional<T> last) {}

    private static <T> T replay(HapaxClient client, TypeRef<T> type) {
        return client.once("op", "k", 1, type).execute(execution -> fail()).value();
    }

    @Test
    void aRenamedComponentIsNotReplayedAsNull() {
        for (HapaxClient client : List.of(standard, lenient)) {
            client.once("op", "k", 1, new TypeRef<List<Receipt>>() {}).execute(execution -> List.of(new Receipt("ch_1", 12L)));
            assertThrows(SpentException.class, () -> replay(client, new TypeRef<List<Renamed>>() {}));
            assertEquals(List.of(new Added("ch_1", 12L, null, null)), replay(client, new TypeRef<List<Added>>() {}));
            assertEquals(List.of(new Removed("ch_1")), replay(client, new TypeRef<List<Removed>>() {}));
        }
        assertEquals(List.of(new Aliased("ch_1", 12L)), replay(lenient, new TypeRef<List<Aliased>>() {}));
    }

    @Test
    void anAddedNumberOrBooleanIsNotReplayedAsZero() {
        for (HapaxClient client : List.of(standard, lenient)) {
            client.once("op", "k", 1, new TypeRef<List<Receipt>>() {}).execute(execution -> List.of(new Receipt("ch_1", 12L)));
            assertThrows(SpentException.class, () -> replay(client, new TypeRef<List<WithFee>>() {}));
            assertThrows(SpentException.class, () -> replay(client, new TypeRef<List<WithFlag>>() {}));
        }
    }

    @Test
    void aTypeThatOmitsItsZerosIsReplayed() {
        lenient.once("op", "k", 1, Sparse.class).execute(execution -> new Sparse("ch_1", 0));
        assertEquals(new Sparse("ch_1", 0), replay(lenient, new TypeRef<Sparse>() {}));
    }

    @Test
    void withoutADeclaredTypeTheFirstCallerGetsWhatARetryGets() {
        var type = new TypeRef<Map<String, Object>>() {};
        for (HapaxClient client : List.of(standard, lenient)) {
            var result = Map.<String, Object>of("id", UUID.randomUUID(), "count", 1, "receipt", new Receipt("ch_1", 12L));
            assertEquals(client.once("op", "k", 1, type).execute(execution -> result).value(), replay(client, type));
        }
    }

    @Test
    void sealedAndGenericRecordsComeBack() {
        var type = new TypeRef<Page<Entry<Integer>>>() {};
        var page = new Page<Entry<Integer>>(List.of(new Credit<>(1), new Debit<>(1)), Optional.of(new Debit<>(2)));
        standard.once("op", "k", 1, type).execute(execution -> page);
        assertEquals(page, replay(standard, type));
    }

    @Test
    void soDoesASealedRecordThatReconcileHasFound() {
        var type = new TypeRef<Entry<String>>() {};
        assertThrows(IOException.class, () -> standard.once("op", "k", 1, type).execute(execution -> {
            throw new IOException();
        }));
        standard.reconcile("op", Duration.ZERO, doubt -> Optional.of(new Debit<>("7")));
        assertEquals(new Debit<>("7"), replay(standard, type));
    }

    @Test
    void aRecordOfASealedInterfaceIsStoredAsEverUnderItsOwnType() {
        standard.once("op", "k", 1, Object.class).execute(execution -> new Credit<>(1));
        assertEquals(Map.of("amount", 1L), replay(standard, new TypeRef<Object>() {}));
        assertThrows(SpentException.class, () -> replay(standard, new TypeRef<Entry<Long>>() {}));
    }

    @Test
    void aResultThatCannotBeReadBackIsLoggedAtItsFirstCall() throws Exception {
        try (var logs = new Logs()) {
            lenient.once("op", "readable", 1, Receipt.class).execute(execution -> new Receipt("ch_1", 12L));
            lenient.once("op", "k", 1, new TypeRef<Entry<Long>>() {}).execute(execution -> new Credit<>(1L));
            assertEquals(1, logs.count("cannot be read back"));
        }
        assertEquals(Map.of("amount", 1), replay(lenient, new TypeRef<Object>() {}));
    }

    @Test
    void requestsTakeTheValuesOfTheJdk() throws IOException {
        List<Object> pairs = List.of(new Date(1), new Date(2), Timestamp.valueOf("2020-01-01 00:00:00.000000001"),
                Timestamp.valueOf("2020-01-01 00:00:00.000000002"), Locale.UK, Locale.US, ZoneId.of("Europe/Paris"), ZoneId.of("Z"),
                'a', 'b', OptionalLong.of(0), OptionalLong.empty(), Map.of('a', 1), Map.of('b', 1));
        for (int i = 0; i < pairs.size(); i += 2) {
            assertNotEquals(Codec.standard().encodeRequest(pairs.get(i)), Codec.standard().encodeRequest(pairs.get(i + 1)));
        }
    }
}
