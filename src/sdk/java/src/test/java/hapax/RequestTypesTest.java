package hapax;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.harness.Environment;
import hapax.internal.RequestTypes;
import hapax.internal.Text;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.spi.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Requests that have the same JSON, and requests that compare nothing. */
class RequestTypesTest {
    private final HapaxClient client = Environment.client().build();
    private final List<Object> ledger = new ArrayList<>();

    record Credit(int amount) {}

    record Debit(int amount) {}

    record Order(Object entry, Object note) {}

    enum Inbound { CARD }

    enum Outbound { CARD }

    interface Entry {}

    static final class Pay {
        record Command(int amount) implements Entry {}
    }

    static final class Refund {
        record Command(int amount) implements Entry {}
    }

    static final class Basket extends ArrayList<String> {
        private static final long serialVersionUID = 1;

        final String iban;

        Basket(String iban) {
            this.iban = iban;
        }
    }

    private Once<Boolean> once(String key, Object request) {
        return client.once("op", key, request, Boolean.class);
    }

    private boolean isReplayed(Once<Boolean> once) {
        return once.execute(execution -> ledger.add(execution.key())).replayed();
    }

    private void assertDiffer(Object first, Object second) {
        String key = UUID.randomUUID().toString();
        assertEquals(List.of(false, true), List.of(isReplayed(once(key, first)), isReplayed(once(key, first))));
        String message = assertThrows(MismatchException.class, () -> isReplayed(once(key, second))).getMessage();
        assertTrue(message.contains("another class or enum"), message);
    }

    /** An instance of the record {@code Order}, as a deployment with these components has it. */
    private static Object deployed(Path directory, String components, Object... values) throws Exception {
        Path source = Files.writeString(directory.resolve("Order.java"), "public record Order(" + components + ") {}");
        assertEquals(0, ToolProvider.findFirst("javac").orElseThrow().run(System.out, System.err, source.toString()));
        try (var loader = new URLClassLoader(new URL[] {directory.toUri().toURL()})) {
            return loader.loadClass("Order").getConstructors()[0].newInstance(values);
        }
    }

    @Test
    void aNewFieldThatIsNullIsNoMismatchAndANullInAMapIs(@TempDir Path directory) throws Exception {
        Object before = deployed(directory, "int amount", 5);
        Object after = deployed(directory, "int amount, String coupon", 5, null);
        for (List<Object> calls : List.of(List.of(before, after), List.of(after, before))) {
            String key = UUID.randomUUID().toString();
            assertEquals(List.of(false, true), calls.stream().map(it -> isReplayed(once(key, it))).toList());
        }

        isReplayed(once("patch", new Order(Map.of(), null)));
        assertThrows(MismatchException.class,
                () -> isReplayed(once("patch", new Order(Collections.singletonMap("a", null), null))));
    }

    @Test
    void aDebitDoesNotGetTheResultOfACredit() {
        assertDiffer(new Credit(5), new Debit(5));
        assertDiffer(new Order(new Credit(5), null), new Order(new Debit(5), null));
        assertDiffer(List.of(new Credit(5), new Debit(5)), List.of(new Debit(5), new Credit(5)));
        assertDiffer(Set.of(new Credit(5), new Debit(6)), Set.of(new Debit(5), new Credit(6)));
        assertDiffer(Map.of("entry", Optional.of(new Credit(5))), Map.of("entry", Optional.of(new Debit(5))));
    }

    @Test
    void enumsPackagesAndTheFieldsOfACollectionCount() {
        assertDiffer(new Order(Inbound.CARD, null), new Order(Outbound.CARD, null));
        assertDiffer(Map.of(Inbound.CARD, 5), Map.of(Outbound.CARD, 5));
        assertDiffer(new Pay.Command(5), new Refund.Command(5));
        assertDiffer(new Basket("DE1"), new Basket("DE2"));
    }

    @Test
    void theKindAndOrderOfACollectionOfTheJdkDoNot() {
        List<Object> entries = List.of(new Credit(5), new Debit(6));
        isReplayed(once("k", new Order(new LinkedHashSet<>(entries), entries)));
        assertTrue(isReplayed(once("k", new Order(new LinkedHashSet<>(List.of(new Debit(6), new Credit(5))), entries.toArray()))));
        assertEquals(1, ledger.size());
    }

    @Test
    void aRecordWithoutTypesStillMatches() {
        isReplayed(once("k", Map.of("amount", 5)));
        assertTrue(isReplayed(once("k", new Credit(5))));
        assertEquals(1, ledger.size());
    }

    @Test
    void theDigestIsFixed() {
        String lines = "[\"\",\"hapax.RequestTypesTest$Order\"]\n[\"/entry\",\"hapax.RequestTypesTest$Inbound\"]";
        var order = new Order(Inbound.CARD, null);
        assertEquals(Optional.of("java:" + Text.sha256(lines.getBytes(UTF_8))),
                new RequestTypes(order, client.core().request(order).get("request")).digest(List.of("")));
    }

    @Test
    void withFieldsOnlyTheirTypesCount() {
        Map<String, String> fields = Map.of("entry", "/entry");
        isReplayed(once("k", new Order(new Credit(5), Inbound.CARD)).fields(fields));
        assertTrue(isReplayed(once("k", new Order(new Credit(5), Outbound.CARD)).fields(fields)));
        assertThrows(MismatchException.class, () -> isReplayed(once("k", new Order(new Debit(5), null)).fields(fields)));
    }

    @Test
    void aMisspeltRequestIsRefused() {
        assertThrows(IllegalArgumentException.class, () -> isReplayed(once("k", Map.of("amount", 5).get("ammount"))));
        assertThrows(IllegalArgumentException.class, () -> isReplayed(
                once("k", new Order(new Credit(5), "Bob")).fields(Map.of("payee", "/note", "amount", "/entry/ammount"))));
        assertEquals(List.of(), ledger);
    }
}
