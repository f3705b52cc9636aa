package hapax.faulty;

import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The transactions of the Spring Boot shop. */
@Service
class Orders {
    private final JdbcTemplate database;

    Orders(JdbcTemplate database) {
        this.database = database;
        database.execute("CREATE TABLE IF NOT EXISTS customers (id PRIMARY KEY)");
        database.execute("CREATE TABLE IF NOT EXISTS orders (name, customer REFERENCES customers DEFERRABLE INITIALLY DEFERRED)");
    }

    @Transactional
    public void place(Order order) {
        order.at("before");
        charge(order);
        order.at("after");
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean isReadOnly) {
                if (order.at("commit")) {
                    database.update("INSERT INTO orders VALUES (?, 'nobody')", order.name());
                }
            }
        });
    }

    @Transactional
    public void placeInStream(Order order) {
        order.at("stream-before");
        charge(order);
        order.at("stream-after");
    }

    public long rows(String name) {
        return database.queryForObject("SELECT count(*) FROM orders WHERE name = ?", Long.class, name);
    }

    private void charge(Order order) {
        order.charge();
        database.update("INSERT INTO orders VALUES (?, NULL)", order.name());
    }
}
