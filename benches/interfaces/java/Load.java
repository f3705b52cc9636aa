import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** The callers of one row. Each executes a new key when its last one has returned, and checks the answer. */
public record Load(String json) {
    public record Line(String sku, String title, int quantity, int cents, boolean taxed) {}

    public record Order(String order, int amount, String currency, List<Line> lines) {}

    double number(String name) {
        var found = Pattern.compile('"' + name + "\": ([0-9.]+)").matcher(json).results();
        return Double.parseDouble(found.findFirst().orElseThrow().group(1));
    }

    /** Prints the executions a second after the warm-up, and the processor time for one. Then it ends the process. */
    void measure(UnaryOperator<Order> execute) throws InterruptedException {
        var lines = IntStream.range(0, (int) number("lines"))
                .mapToObj(n -> new Line("sku-%05d".formatted(n), "Article number " + n, 1 + n % 5, 199 + n, n % 3 > 0)).toList();
        var done = new LongAdder();
        Thread.setDefaultUncaughtExceptionHandler((_, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (int caller = 0; caller < number("callers"); caller++) {
            Thread.startVirtualThread(() -> {
                for (; ; done.increment()) {
                    var order = new Order(UUID.randomUUID().toString(), 1234, "EUR", lines);
                    if (!execute.apply(order).equals(order)) {
                        throw new IllegalStateException(order.order() + " got another result");
                    }
                }
            });
        }

        Thread.sleep((long) (1000 * number("warm_up")));
        long began = System.nanoTime();
        long before = done.sum();
        var usedBefore = used();
        Thread.sleep((long) (1000 * number("seconds")));
        double count = done.sum() - before;
        double micros = used().minus(usedBefore).toNanos() / 1e3 / Math.max(count, 1);
        System.out.println("{\"rate\": " + 1e9 * count / (System.nanoTime() - began) + ", \"processor_us\": " + micros + "}");
        Runtime.getRuntime().halt(0);
    }

    private static Duration used() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow();
    }
}
