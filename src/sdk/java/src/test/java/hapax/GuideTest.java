package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import hapax.harness.Environment;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

class GuideTest {
    private static List<String> blocks(String page) throws IOException {
        String text = Environment.read("../../../docs/guides/" + page);
        return Pattern.compile("(?s)```java\n(.*?)```").matcher(text).results().map(it -> it.group(1)).toList();
    }

    private static void assertShows(String block, String file) throws IOException {
        assertTrue(Environment.read(file).replaceAll("(?m)^ +", "").contains(block.replaceAll("(?m)^ +", "")), block);
    }

    @Test
    void thePagesShowTheExamplesAsTheyAre() throws IOException {
        assertEquals(4, blocks("java.md").size());
        for (String block : blocks("java.md")) {
            assertShows(block, "examples/Payments.java");
        }
        assertShows(blocks("java-frameworks.md").get(1), "examples/Shop.java");
        assertShows(blocks("spring.md").getFirst(), "starter/example/src/main/java/shop/Shop.java");
    }
}
