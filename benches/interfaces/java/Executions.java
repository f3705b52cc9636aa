import hapax.HapaxClient;

/** Measures {@code execute}. */
public final class Executions {
    private Executions() {}

    public static void main(String[] args) throws InterruptedException {
        var client = HapaxClient.create();
        new Load(args[0]).measure(
                order -> client.once("payments.charge", order.order(), order, Load.Order.class).execute(_ -> order).value());
    }
}
