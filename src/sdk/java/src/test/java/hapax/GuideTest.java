package hapax;

import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.harness.Environment;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class GuideTest {
    @Test
    void thePagesShowTheExamplesAsTheyAre() throws IOException {
        String shop = Environment.read("examples/Shop.java");
        assertTrue(shop.lines().count() < 40);
        assertTrue(Environment.read("../../../docs/guides/java-frameworks.md").contains(shop));
        assertTrue(Environment.read("../../../docs/guides/java.md").contains(Environment.read("examples/Charge.java")));
        assertTrue(Environment.read("../../../docs/reference/java.md").contains(Environment.read("examples/Sync.java")));
        assertTrue(Environment.read("../../../docs/guides/spring.md")
                .contains(Environment.read("starter/example/src/main/java/shop/Shop.java")));
    }
}
