package hapax.testing;

import hapax.Flow;
import hapax.InDoubtException;
import hapax.InFlightException;
import hapax.RejectedException;
import hapax.Reply;
import hapax.Row;
import hapax.internal.Address;
import hapax.internal.Ends;
import hapax.internal.Lease;
import hapax.internal.Probe;
import hapax.internal.Replies;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Lets a flow crash before and after each effect and each write, for an application's tests. */
public final class Crashes {
    /**
     * One crash.
     *
     * @param stepInDoubt the plain step that would have needed an operator; the test has given the true verdict
     */
    public record Crash(String place, Optional<String> stepInDoubt) {}

    /** Starts the flow with a new key, itself or through a request. */
    @FunctionalInterface
    public interface Call {
        void run() throws Exception;
    }

    /** Asserts that each effect has happened once. */
    @FunctionalInterface
    public interface Check {
        void after(Crash crash) throws Exception;
    }

    /** Crashes at the place with this number. Those before the first effect do not count, since no worker would run the flow. */
    private static final class Plan implements Probe {
        private final Map<String, Reply> ends = new HashMap<>();
        private int placesLeft;
        private Lease lease;
        private Map<String, Object> claim;
        private String place;

        Plan(int number) {
            placesLeft = number;
        }

        @Override
        public synchronized void granted(Lease granted, Map<String, Object> members) {
            if (place == null) {
                lease = granted;
                claim = members;
            }
        }

        @Override
        public synchronized void noteStep(String name, Reply end) {
            ends.put(name, end);
        }

        @Override
        public synchronized void reach(String reached) {
            if (!ends.isEmpty() && place == null && placesLeft-- == 0) {
                place = reached;
                throw new Crashed(place);
            }
        }

        synchronized boolean hasRun() {
            return lease != null;
        }
    }

    private Crashes() {}

    /**
     * Runs the flow once for each place at which it can crash, finishes it as a worker would, and calls the check. An effect
     * between steps happens twice, so the check fails. The workers of this process leave the flow alone meanwhile.
     *
     * @throws AssertionError that names the place, with the failure as its cause
     */
    public static List<Crash> everywhere(Flow<?, ?> flow, Call call, Check check) {
        var crashes = new ArrayList<Crash>();
        while (true) {
            var plan = new Plan(crashes.size());
            flow.probe(plan);
            try {
                start(flow, call, plan);
                if (plan.place == null) {
                    return List.copyOf(crashes);
                }
                crashes.add(finish(flow, plan));
                check.after(crashes.getLast());
            } catch (Exception | AssertionError e) {
                String when = plan.place == null ? "without a crash" : "after a crash " + plan.place;
                throw new AssertionError(when + ": " + e.getMessage(), e);
            } finally {
                flow.probe(Probe.NONE);
            }
        }
    }

    private static void start(Flow<?, ?> flow, Call call, Plan plan) throws Exception {
        try {
            call.run();
        } catch (RejectedException ended) {
            // A refusal is an end like any other.
        } catch (InFlightException e) {
            if (!plan.hasRun() || plan.place == null) {
                throw e;
            }
        }
        if (!plan.hasRun()) {
            throw new AssertionError("the call has not run the flow " + flow.operation() + ": give it a new key each time");
        }
    }

    private static Crash finish(Flow<?, ?> flow, Plan plan) {
        Address address = plan.lease.address();
        String token = Long.toString(plan.lease.token());
        // This ends the claim as a lapse would.
        send(flow, address, "release", Map.of("token", token, "reason", "the test has let it crash"));

        var request = new HashMap<String, Object>();
        Stream.of("request", "fields", "fingerprint").filter(plan.claim::containsKey)
                .forEach(name -> request.put(name, plan.claim.get(name)));
        Reply found = send(flow, address, "get", request);

        Optional<String> inDoubt = found.object("flow").flatMap(it -> it.text("step_in_doubt"));
        inDoubt.ifPresent(step -> {
            Reply end = plan.ends.get(step);
            boolean hasOutcome = end != null && Ends.failure(end).isEmpty();
            var verdict = new HashMap<String, Object>(hasOutcome ? end.members() : Map.of());
            verdict.putAll(Map.of("verdict", hasOutcome ? "complete" : "release", "token", token, "step", step,
                    "reason", "the test knows"));
            send(flow, address, "resolve", verdict);
        });

        var row = new Row(address.tenant(), address.operation(), address.key(), "open", plan.lease.token(), found);
        try {
            flow.resume(row, () -> false);
        } catch (RejectedException ended) {
            // A refusal is an end like any other.
        } catch (InFlightException | InDoubtException e) {
            throw new AssertionError("a worker could not finish the flow: " + e.getMessage(), e);
        }
        return new Crash(plan.place, inDoubt);
    }

    private static Reply send(Flow<?, ?> flow, Address address, String verb, Map<String, Object> members) {
        return Replies.orThrow(flow.client().core().send(address.call(verb, members)));
    }
}
