package hapax.spring.method;

import hapax.Executed;
import hapax.Execution;
import hapax.HapaxClient;
import hapax.HapaxException;
import hapax.RejectedException;
import hapax.internal.Lazy;
import hapax.spring.transaction.TransactionSupervisor;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import java.lang.reflect.UndeclaredThrowableException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.aopalliance.intercept.MethodInvocation;

/** One call of an annotated method. */
public final class Invocation {
    private static final ThreadLocal<Invocation> RUNNING = new ThreadLocal<>();

    /** Carries a response that reports a failure past the claim, to the caller. No class of exceptions matches it. */
    private static final class FailedResponse extends Error {
        private static final long serialVersionUID = 1;
    }

    private final IdempotentMethod method;
    private final MethodInvocation call;
    private final TransactionSupervisor supervisor;
    private Execution execution;
    private Object returned;

    Invocation(IdempotentMethod method, MethodInvocation call) {
        this.method = method;
        this.call = call;
        supervisor = new TransactionSupervisor(method.onlyDatabase);
    }

    public static Optional<Execution> execution() {
        return Optional.ofNullable(RUNNING.get()).map(it -> it.execution);
    }

    /** The innermost advice. */
    static Object enterBody(MethodInvocation call) throws Throwable {
        Invocation running = RUNNING.get();
        if (running == null) {
            throw IdempotentAdvisor.refusal(call.getMethod(), "an aspect moves it to another thread: give that a lower order");
        }
        if (!running.method.isTransaction) { // Its row, and no supervisor, says how it has ended.
            running.supervisor.enterBody();
        }
        return call.proceed();
    }

    Object run(HapaxClient client, ObservationRegistry registry) throws Exception {
        var observation = Observation.createNotStarted("hapax.idempotent", registry).contextualName(method.operation)
                .lowCardinalityKeyValue("operation", method.operation).lowCardinalityKeyValue("outcome", "failed");
        Object value = observation.observeChecked(() -> execute(client, observation));
        return method.result.isFuture() ? CompletableFuture.completedFuture(value) : value;
    }

    private Object execute(HapaxClient client, Observation observation) throws Exception {
        try {
            Executed<Object> executed = method.once(client, call).supervisor(supervisor).execute(this::work);
            observation.lowCardinalityKeyValue("outcome", executed.replayed() ? "replayed" : "ran");
            return executed.value();
        } catch (FailedResponse e) {
            return returned;
        } catch (HapaxException e) {
            observation.lowCardinalityKeyValue("outcome", e instanceof RejectedException ? "rejected" : e.reply().name());
            throw e;
        }
    }

    private Object work(Execution granted) throws Exception {
        Invocation outer = RUNNING.get();
        execution = granted;
        RUNNING.set(this);
        supervisor.open();
        try {
            returned = method.result.isFuture() ? Lazy.finish(call.proceed()) : call.proceed();
        } catch (Throwable thrown) {
            throw asException(thrown);
        } finally {
            supervisor.close();
            RUNNING.set(outer);
        }

        if (method.result.isResponse() && ResponseCodec.isFailure(returned)) {
            throw new FailedResponse();
        }
        return returned;
    }

    static Exception asException(Throwable thrown) {
        if (thrown instanceof Error error) {
            throw error;
        }
        return thrown instanceof Exception exception ? exception : new UndeclaredThrowableException(thrown);
    }
}
