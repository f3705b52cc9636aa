package hapax_test

import (
	"context"
	"testing"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

// relayed returns a client behind a relay, and one of the same tenant that calls the node itself.
func relayed(
	t *testing.T, config hapax.Config, handle func(*testkit.Call) *testkit.Answer,
) (c, direct *hapax.Client, r *testkit.Relay) {
	r = testkit.NewRelay(t, handle)
	config.Tenant, config.Nodes = wire.Nonce(), append(config.Nodes, r.URL)
	return testkit.Client(t, config), testkit.Client(t, hapax.Config{Tenant: config.Tenant}), r
}

// executeMarked checks that the work runs once, and under the mark.
func executeMarked(t *testing.T, c, direct *hapax.Client, key string) {
	t.Helper()
	var marks []bool
	_, err := hapax.Execute(bg, c, operation, key, 1, func(ctx context.Context, run *hapax.Run) (int, error) {
		r, err := direct.Get(ctx, run.Address(), hapax.GetParams{})
		marks = append(marks, r.Marked)
		return 7, err
	})
	testkit.Is(t, err, nil)
	testkit.Equal(t, marks, []bool{true})
}

func TestAnExecutionIsTwoWrites(t *testing.T) {
	c, direct, relay := relayed(t, hapax.Config{}, (*testkit.Call).Forward)
	executeMarked(t, c, direct, "k")
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "complete"})
	testkit.Equal(t, relay.Calls()[0].Body["wait_ms"], any(0.0))
}

func TestManualMarkAndClaimAskForNoMark(t *testing.T) {
	c, _, relay := relayed(t, hapax.Config{}, (*testkit.Call).Forward)
	testkit.Is(t, errorOf(execute(c, "a", 1, 7, nil, hapax.ManualMark())), nil)
	testkit.Is(t, errorOf(c.Claim(bg, hapax.Address{Operation: operation, Key: "b"}, hapax.ClaimParams{Request: 1})), nil)
	testkit.Equal(t, relay.Verbs(), []string{"claim", "complete", "claim"})
	testkit.Equal(t, []any{relay.Calls()[0].Body["mark"], relay.Calls()[2].Body["mark"]}, []any{false, nil})
}

func TestALostGrantIsRecoveredWithItsMark(t *testing.T) {
	c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if answer := call.Forward(); call.Verb != "claim" || call.Number > 1 {
			return answer
		}
		return nil
	})
	executeMarked(t, c, direct, "k")
	testkit.Is(t, c.Shutdown(bg), nil)
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "claim+mark", "complete"})
	testkit.Equal(t, relay.Calls()[1].Body, relay.Calls()[0].Body)
	testkit.Equal(t, record(t, direct, "k").Attempt, 1)
}

func TestAMarkedGrantWithLittleLeaseLeftIsRenewedBeforeTheWork(t *testing.T) {
	c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "claim" {
			return call.Forward().With("lease_left_ms", 0)
		}
		return call.Forward()
	})
	executeMarked(t, c, direct, "k")
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "renew", "complete"})
}

func TestASlowClockMarksApart(t *testing.T) {
	c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "claim" && call.Marks() {
			call.Body["not_after_ms"] = call.Body["not_after_ms"].(float64) - 3_600_000
		}
		return call.Forward()
	})
	executeMarked(t, c, direct, "a")
	executeMarked(t, c, direct, "b")
	testkit.Is(t, c.Shutdown(bg), nil)
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "claim", "renew+mark", "complete", "claim", "renew+mark", "complete"})
	marking, plain := relay.Calls()[0].Body, relay.Calls()[1].Body
	testkit.Equal(t, []any{plain["nonce"], plain["mark"], plain["not_after_ms"]}, []any{marking["nonce"], false, nil})
}

func TestAWaiterMarksApart(t *testing.T) {
	waiting, vacated := make(chan struct{}), make(chan struct{})
	c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "claim" && call.Number == 2 {
			close(waiting)
			<-vacated
		}
		return call.Forward()
	})
	address := hapax.Address{Operation: operation, Key: "k"}
	first, err := direct.Claim(bg, address, hapax.ClaimParams{Request: 1})
	testkit.Is(t, err, nil)
	go func() {
		defer close(vacated)
		<-waiting
		testkit.Equal(t, direct.Release(bg, address, first.Grant.Token, hapax.ReleaseParams{NothingHappened: true}), nil)
	}()
	executeMarked(t, c, direct, "k")
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "claim", "renew+mark", "complete"})
	marking, plain := relay.Calls()[0].Body, relay.Calls()[1].Body
	testkit.Equal(t, []any{plain["nonce"], plain["not_after_ms"], plain["wait_ms"], plain["mark"]}, []any{marking["nonce"], nil, 5000.0, false})
}
