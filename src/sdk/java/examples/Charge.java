import hapax.HapaxClient;
import java.math.BigDecimal;

public class Charge {
    record Order(String id, BigDecimal amount) {}

    record Receipt(long number, BigDecimal amount) {}

    public static void main(String[] args) {
        var order = new Order("order-81", new BigDecimal("12.30"));
        try (var client = HapaxClient.create()) {
            for (int i = 0; i < 2; i++) {
                var done = client.once("payments.charge", order.id(), order, Receipt.class).execute(execution -> {
                    System.out.println("charging " + order.amount()); // call the bank here
                    return new Receipt(7, order.amount());
                });
                System.out.println(done.value()); // the first result, in any process on any machine
            }
        }
    }
}
