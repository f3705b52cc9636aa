import hapax.Flow;
import hapax.HapaxClient;
import hapax.HapaxException;
import hapax.MismatchException;
import hapax.RejectedException;
import hapax.SpentException;
import hapax.Worker;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.function.Function;
import javax.sql.DataSource;

/** The code of the guide. What is abstract is the application's own. */
abstract class Payments {
    record Order(String id, long cents, String customer) {}

    record Receipt(long number) {}

    final HapaxClient client = HapaxClient.create(); // one for the whole program

    Receipt sendPayout(Order payout) {
        return client.once("payouts.send", payout.id(), payout, Receipt.class).execute(_ -> bank.transfer(payout)).value();
    }

    void book(Order entry) throws SQLException {
        client.once("ledger.book", entry.id(), entry, Integer.class).transaction(dataSource)
                .execute(execution -> insert(execution.connection(), "ledger", entry));
    }

    Flow<Order, Receipt> pay() {
        return client.flow("orders.pay", Order.class, Receipt.class).key(Order::id).define((order, run) -> {
            run.transaction("row", dataSource).rejected(this::isInvalidRow)
                    .perform(connection -> insert(connection, "orders", order));
            Receipt receipt = run.step("charge", Receipt.class).repeatWithin(Duration.ofHours(23)).rejected(Declined.class)
                    .call(key -> provider.charge(order, key));
            run.step("mail").perform(_ -> mailer.send(order, receipt));
            return receipt;
        });
    }

    void serve() throws InterruptedException {
        Flow<Order, Receipt> pay = pay();
        try (client; var _ = Worker.start(pay)) { // Closing them waits for running work.
            server.serveUntilStopped(order -> putOrder(pay, order));
        }
    }

    Response putOrder(Flow<Order, Receipt> pay, Order order) {
        try {
            return new Response(200, pay.execute(order).value());
        } catch (RejectedException _) {
            return new Response(402, "refused");
        } catch (MismatchException _) {
            return new Response(422, "this id belongs to another order");
        } catch (SpentException _) {
            return new Response(410, "it has ended, and its result has expired");
        } catch (HapaxException e) { // It is running or in doubt, or the cluster has not taken the call.
            System.getLogger("shop").log(System.Logger.Level.WARNING, "an order is pending", e);
            return new Response(503, "pending");
        }
    }

    abstract int insert(Connection connection, String table, Order row) throws SQLException;

    abstract boolean isInvalidRow(Exception error);

    DataSource dataSource;
    Bank bank;
    Provider provider;
    Mailer mailer;
    Server server;

    record Response(int status, Object body) {}

    static final class Declined extends Exception {
        private static final long serialVersionUID = 1;
    }

    interface Bank {
        Receipt transfer(Order payout);
    }

    interface Provider {
        Receipt charge(Order order, String idempotencyKey) throws Declined;
    }

    interface Mailer {
        void send(Order order, Receipt receipt);
    }

    interface Server {
        void serveUntilStopped(Function<Order, Response> handler) throws InterruptedException;
    }
}
