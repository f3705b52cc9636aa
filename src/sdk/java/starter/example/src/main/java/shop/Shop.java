package shop;

import hapax.spring.Idempotent;
import java.math.BigDecimal;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

@SpringBootApplication
public class Shop {
    public record Order(String id, BigDecimal amount) {}

    public record Receipt(long number, BigDecimal amount) {}

    @Idempotent(operation = "payments.charge", key = "#order.id")
    public Receipt charge(Order order) {
        System.out.println("charging " + order.amount()); // call the bank here
        return new Receipt(7, order.amount());
    }

    public static void main(String[] args) {
        Shop shop = SpringApplication.run(Shop.class, args).getBean(Shop.class);
        var order = new Order("order-82", new BigDecimal("12.30"));
        System.out.println(shop.charge(order));
        System.out.println(shop.charge(order));
    }
}
