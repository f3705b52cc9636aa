import hapax.HapaxClient;

/** Measures a flow whose steps return its order. */
public final class Flows {
    private Flows() {}

    public static void main(String[] args) throws InterruptedException {
        var load = new Load(args[0]);
        double steps = load.number("steps");
        var flow = HapaxClient.create().flow("payments.charge", Load.Order.class, Load.Order.class).key(Load.Order::order)
                .define((order, run) -> {
                    for (int step = 0; step < steps; step++) {
                        run.step("step-" + step, Load.Order.class).call(_ -> order);
                    }
                    return order;
                });
        load.measure(order -> flow.execute(order).value());
    }
}
