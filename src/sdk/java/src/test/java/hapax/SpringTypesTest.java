package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.fasterxml.jackson.databind.ObjectMapper;
import hapax.harness.Environment;
import hapax.jackson.Jackson3Codec;
import hapax.jackson.JacksonCodec;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.Date;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.springframework.web.context.request.async.DeferredResult;
import tools.jackson.databind.json.JsonMapper;

class SpringTypesTest {
    private static final List<Codec> CODECS = List.of(new JacksonCodec(new OwnMapper()), new Jackson3Codec(new JsonMapper()));

    static class OwnMapper extends ObjectMapper {
        private static final long serialVersionUID = 1;
    }

    static class Receipt {
        public BigDecimal amount;
        public Date at;
        public Object more;
    }

    record Renamed(long number, int added) {}

    @Test
    void aDeferredResultIsNoSuccess() {
        for (Codec codec : List.of(Codec.standard(), CODECS.get(0), CODECS.get(1))) {
            try (var client = Environment.client().codec(codec).build()) {
                assertThrows(IllegalArgumentException.class, () -> client.once("op", "k", 1, DeferredResult.class));
                var once = client.once("op", "k", 1, Object.class);
                assertThrows(IllegalStateException.class, () -> once.execute(execution -> new DeferredResult<>()));
                assertThrows(InDoubtException.class, () -> once.execute(execution -> 1));
            }
        }
    }

    @Test
    void eachJacksonReadsWhatTheOtherStored() throws IOException {
        var receipt = new Receipt();
        receipt.amount = new BigDecimal("12.30");
        receipt.at = new Date();
        for (int i = 0; i < 2; i++) {
            var read = (Receipt) CODECS.get(i).decode(CODECS.get(1 - i).encode(receipt), Receipt.class);
            assertEquals(List.of(receipt.amount, receipt.at), List.of(read.amount, read.at));
        }
    }

    @Test
    void jackson3KeepsTheRules() throws IOException {
        Codec codec = CODECS.get(1);
        assertThrows(IllegalArgumentException.class, () -> codec.decode("{\"number\":7}", Renamed.class));
        assertThrows(IllegalArgumentException.class, () -> codec.decode("{\"id\":7}", Renamed.class));

        var receipt = new Receipt();
        receipt.more = new CompletableFuture<>();
        assertThrows(IllegalStateException.class, () -> codec.encode(receipt));
    }
}
