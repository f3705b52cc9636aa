package hapax.spring;

import java.io.IOException;

/** Sends parked messages again. The beans are {@code kafkaParkedMessages} and {@code rabbitParkedMessages}. */
public interface ParkedMessages {
    /**
     * Moves what is now in {@code NAME.parked} back to the topic or queue {@code NAME}, and returns the number of messages. Each is
     * removed after the broker has confirmed its copy, so a failure can leave both.
     */
    long resend(String name) throws IOException, InterruptedException;
}
