import hapax.HapaxClient;
import hapax.SupersededException;
import java.util.List;

public class Sync {
    record Event(String subscription, long sequence, String plan) {}

    public static void main(String[] args) {
        try (var client = HapaxClient.create()) {
            for (var event : List.of(new Event("sub-81", 7, "pro"), new Event("sub-81", 6, "free"))) {
                try {
                    var done = client.once("subscriptions.sync", event.subscription(), event, String.class)
                            .revision(event.sequence())
                            .execute(execution -> event.plan()); // update your database here
                    System.out.println(done.value());
                } catch (SupersededException late) {
                    System.out.println(event.sequence() + " came late");
                }
            }
        }
    }
}
