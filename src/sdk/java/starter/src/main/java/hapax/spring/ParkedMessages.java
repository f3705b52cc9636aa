package hapax.spring;

import java.io.IOException;

/** Sends parked messages again. The beans are {@code kafkaParkedMessages} and {@code rabbitParkedMessages}. */
public interface ParkedMessages {
    /** Where the messages of the topic or queue {@code NAME} are parked. */
    enum Place {
        /** {@code NAME.parked}, for work that has failed or is in doubt. */
        PARKED,
        /** {@code NAME.parked-for-review}. Sending these again can repeat work: its key expires, or cannot be read. */
        REVIEW;

        public String of(String name) {
            return name + (this == REVIEW ? ".parked-for-review" : ".parked");
        }
    }

    /**
     * Moves what is now in a place back to the topic or queue {@code name}, and returns the number of messages. Each is removed
     * after the broker has confirmed its copy, so a failure can leave both.
     *
     * @throws IOException also for a compacted topic, in which an old record would replace the newest of its key
     */
    long resend(String name, Place from) throws IOException, InterruptedException;

    default long resend(String name) throws IOException, InterruptedException {
        return resend(name, Place.PARKED);
    }
}
