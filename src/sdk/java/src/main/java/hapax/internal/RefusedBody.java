package hapax.internal;

import java.net.ProtocolException;
import java.net.http.HttpResponse.BodySubscriber;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;

/** Fails a response without reading its body, which closes its connection. */
final class RefusedBody implements BodySubscriber<String> {
    private final CompletableFuture<String> body = new CompletableFuture<>();
    private final String why;

    RefusedBody(String why) {
        this.why = why;
    }

    @Override
    public void onSubscribe(Flow.Subscription subscription) {
        body.completeExceptionally(new ProtocolException(why));
        subscription.cancel();
    }

    @Override
    public void onNext(List<ByteBuffer> buffers) {}

    @Override
    public void onError(Throwable failure) {}

    @Override
    public void onComplete() {}

    @Override
    public CompletionStage<String> getBody() {
        return body;
    }
}
