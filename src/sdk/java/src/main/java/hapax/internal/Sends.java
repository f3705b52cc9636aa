package hapax.internal;

import hapax.Reply;
import java.io.IOException;
import java.net.ConnectException;
import java.net.http.HttpConnectTimeoutException;
import javax.net.ssl.SSLHandshakeException;

/** Counts the sends of a claim that may have had an effect, or may still have one. It belongs to one thread. */
final class Sends {
    private int unanswered;

    void began() {
        unanswered++;
    }

    void got(Reply reply) {
        if (reply.flag("definite") || reply.is("granted") || reply.is("replayed") || reply.is("without_key")) {
            unanswered--;
        }
    }

    void failed(IOException failure) {
        if (failure instanceof ConnectException || failure instanceof HttpConnectTimeoutException
                || failure instanceof SSLHandshakeException) {
            unanswered--;
        }
    }

    boolean isAnyUnanswered() {
        return unanswered > 0;
    }
}
