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
import java.util.ArrayList;
import java.util.Date;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** Types that change between a call and its retry, that cannot be read back, or that look alike. */
class TypesTest {
    private final HapaxClient standard = Environment.client().build();
    private final HapaxClient lenient = Environment.client().codec(new JacksonCodec(new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES).setSerializationInclusion(JsonInclude.Include.NON_NULL)))
            .build();

    record Receipt(String id, Long amount) {}

    record Renamed(String id, Long total) {}

    record Aliased(String id, @JsonAlias("amount") Long total) {}

    record Added(String id, Long amount, String note, int fee) {}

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
            assertEquals(List.of(new Added("ch_1", 12L, null, 0)), replay(client, new TypeRef<List<Added>>() {}));
            assertEquals(List.of(new Removed("ch_1")), replay(client, new TypeRef<List<Removed>>() {}));
        }
        assertEquals(List.of(new Aliased("ch_1", 12L)), replay(lenient, new TypeRef<List<Aliased>>() {}));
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

    private static final class Basket extends ArrayList<String> {
        private static final long serialVersionUID = 1;

        String iban = "DE1";
    }

    @Test
    void whatARequestDoesNotCompareIsLoggedOnce() throws Exception {
        record Order(Object operation, List<Receipt> parts) {}
        try (var logs = new Logs()) {
            for (int i = 0; i < 2; i++) {
                standard.once("op", "k", new Basket(), Long.class);
                standard.once("op", "k", new Order(new Removed("a"), List.of(new Receipt("a", 1L))), Long.class)
                        .fields(Map.of("right", "/parts/0/amount", "wrong", "/ammount"));
            }
            assertEquals(List.of(2L, 1L), List.of(logs.count("can count as the same"), logs.count("check its spelling")));
        }
    }
}
