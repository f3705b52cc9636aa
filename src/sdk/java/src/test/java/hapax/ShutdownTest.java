package hapax;

import static org.junit.jupiter.api.Assertions.assertEquals;

import hapax.harness.Environment;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class ShutdownTest {
    @Test
    void sigtermLetsRunningWorkEndAndBeginsNoMore() throws IOException, InterruptedException {
        HapaxClient client = Environment.client().build();
        var java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        Process worker = new ProcessBuilder(java, "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
                Worker.class.getName(), Environment.variable("HAPAX_NODES"), client.tenant()).start();
        try {
            assertEquals("working", worker.inputReader().readLine());
            worker.toHandle().destroy();
            worker.waitFor();
        } finally {
            worker.destroyForcibly();
        }
        assertEquals(List.of("first completed", "inner completed"),
                client.records(Map.of()).map(row -> row.key() + " " + row.state()).sorted().toList());
    }

    static final class Worker {
        public static void main(String[] args) {
            var exiting = new CompletableFuture<Void>();
            Runtime.getRuntime().addShutdownHook(new Thread(() -> exiting.complete(null)));
            try (var client = HapaxClient.builder().nodes(args[0]).tenant(args[1]).build()) {
                client.once("op", "first", 1, Long.class).execute(execution -> {
                    System.out.println("working");
                    exiting.join();
                    return client.once("op", "inner", 1, Long.class).execute(inner -> 7L).value();
                });
                client.once("op", "next", 1, Long.class).execute(execution -> {
                    LockSupport.park();
                    return 8L;
                });
            }
        }
    }
}
