package hapax_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

// executeNothing returns the error of a call whose work must not run.
func executeNothing(ctx context.Context, t *testing.T, c *hapax.Client) error {
	return errorOf(hapax.Execute(ctx, c, operation, "k", 1, func(context.Context, *hapax.Run) (int, error) {
		t.Error("the work ran")
		return 0, nil
	}))
}

// withhold returns no answer, once the client has hung up.
func withhold(call *testkit.Call) *testkit.Answer {
	<-call.Abandoned
	return nil
}

func atLogTime(answer *testkit.Answer, ms float64) *testkit.Answer {
	return answer.With("witness", map[string]any{"time_ms": ms})
}

// lateContext is cancelled without waking anyone, so that a call gets its answer first.
type lateContext struct {
	context.Context
	cancelled atomic.Bool
}

func (c *lateContext) Err() error {
	if c.cancelled.Load() {
		return context.Canceled
	}
	return nil
}

func TestACancelledCallerLeavesNoDoubt(t *testing.T) {
	for at, want := range map[string]struct {
		state hapax.State
		verbs []string
	}{
		"before the send":  {hapax.StateAbsent, nil},
		"before the grant": {hapax.StateAbsent, []string{"claim+mark", "release"}},
		"after the grant":  {hapax.StateOpen, []string{"claim+mark", "release"}},
		"after the answer": {hapax.StateOpen, []string{"claim+mark", "release"}},
		"in a mark apart":  {hapax.StateOpen, []string{"claim+mark", "claim", "renew+mark", "release"}},
	} {
		t.Run(at, func(t *testing.T) {
			ctx, cancel := context.WithCancel(bg)
			defer cancel()
			late := &lateContext{Context: bg}
			c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
				switch {
				case !call.Marks():
					return call.Forward()
				case at == "after the answer":
					late.cancelled.Store(true)
					return call.Forward()
				case at == "in a mark apart" && call.Verb == "claim":
					return testkit.Problem(http.StatusConflict, "too_late", true)
				case at != "before the grant":
					testkit.Equal(t, call.Forward().Body["marked"], any(true))
				}
				cancel()
				return withhold(call)
			})
			switch at {
			case "before the send":
				cancel()
			case "after the answer":
				ctx = late
			}
			testkit.Is(t, executeNothing(ctx, t, c), context.Canceled)
			testkit.Is(t, c.Shutdown(bg), nil)
			testkit.Equal(t, relay.Verbs(), want.verbs)
			testkit.Equal(t, record(t, direct, "k").State, want.state)
		})
	}
}

func TestACallerThatTimesOutLeavesNoDoubt(t *testing.T) {
	t.Parallel()
	granted, released := make(chan struct{}), make(chan struct{})
	c, direct, _ := relayed(t, hapax.Config{Timeout: time.Second}, func(call *testkit.Call) *testkit.Answer {
		switch {
		case call.Number > 1:
		case call.Verb == "claim":
			call.Forward()
			close(granted)
		default:
			defer close(released)
			<-granted
			return call.Forward()
		}
		return withhold(call)
	})
	testkit.Is(t, executeNothing(bg, t, c), hapax.ErrUnavailable)
	<-released
	executeMarked(t, direct, direct, "k")
}

func TestClosingDuringAClaimLeavesNoDoubt(t *testing.T) {
	granted, failed := make(chan struct{}), make(chan error)
	c, direct, _ := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if answer := call.Forward(); call.Verb != "claim" {
			return answer
		}
		close(granted)
		return withhold(call)
	})
	go func() { failed <- executeNothing(bg, t, c) }()
	<-granted
	c.Close()
	testkit.Equal(t, record(t, direct, "k").State, hapax.StateOpen)
	testkit.Is(t, <-failed, hapax.ErrUnavailable)
}

func TestARefusalAfterAnUnansweredSendLeavesNoDoubt(t *testing.T) {
	forbidden := testkit.Problem(http.StatusForbidden, "forbidden", true)
	for name, answers := range map[string][]*testkit.Answer{
		"broken connection": {nil, forbidden},
		"indefinite error":  {testkit.Problem(http.StatusGatewayTimeout, "deadline", false), forbidden},
		"error page":        {{Status: http.StatusBadGateway}, forbidden},
		"fallback":          {nil, testkit.Problem(http.StatusConflict, "too_late", true), forbidden},
		"wait":              {nil, testkit.Problem(http.StatusConflict, "in_flight", true), forbidden},
	} {
		t.Run(name, func(t *testing.T) {
			c, direct, _ := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
				switch {
				case call.Verb == "release" && call.Number == 1:
					return testkit.Problem(http.StatusServiceUnavailable, "unavailable", true)
				case call.Verb == "release":
					return call.Forward()
				case call.Number == 1:
					call.Forward()
				}
				return answers[call.Number-1]
			})
			testkit.Equal(t, asError(t, executeNothing(bg, t, c)).Reply, "forbidden")
			testkit.Is(t, c.Shutdown(bg), nil)
			testkit.Equal(t, record(t, direct, "k").State, hapax.StateOpen)
		})
	}
}

func TestTheDoubtOfALostGrantIsNotReported(t *testing.T) {
	t.Parallel()
	c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if call.Verb != "claim" || call.Number > 1 {
			return call.Forward()
		}
		call.Body["lease_ms"] = 1000
		call.Forward()
		waiter := *call
		waiter.Body = maps.Clone(call.Body)
		maps.Copy(waiter.Body, map[string]any{"nonce": wire.Nonce(), "mark": false, "wait_ms": 30_000})
		testkit.Equal(t, waiter.Forward().Body["reply"], any("in_doubt"))
		return nil
	})
	executeMarked(t, c, direct, "k")
	testkit.Is(t, c.Shutdown(bg), nil)
	testkit.Equal(t, relay.Verbs()[:3], []string{"claim+mark", "claim+mark", "release"})
	testkit.Equal(t, slices.Contains(relay.Verbs()[3:], "release"), true)
}

func TestADoubtThatMayBeAnothersIsReported(t *testing.T) {
	for _, refusal := range []*testkit.Answer{nil, testkit.Problem(http.StatusForbidden, "forbidden", true)} {
		c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
			switch {
			case call.Number == 1 && call.Verb == "claim":
				return nil
			case call.Number == 1 && refusal != nil:
				return refusal
			}
			return call.Forward()
		})
		testkit.Is(t, errorOf(execute(direct, "k", 1, 0, io.EOF)), io.EOF)
		testkit.Is(t, executeNothing(bg, t, c), hapax.ErrInDoubt)
		testkit.Is(t, c.Shutdown(bg), nil)
		testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "claim+mark", "release", "release"})
	}
}

func TestSendsThatHadNoEffectNeedNoRelease(t *testing.T) {
	c, _, relay := relayed(t, hapax.Config{Nodes: []string{testkit.Gone(t)}}, func(call *testkit.Call) *testkit.Answer {
		if call.Number == 1 {
			return testkit.Problem(http.StatusServiceUnavailable, "unavailable", true)
		}
		return testkit.Problem(http.StatusBadRequest, "invalid", true).With("field", "label")
	})
	testkit.Equal(t, asError(t, executeNothing(bg, t, c)).Reply, "invalid")
	testkit.Is(t, c.Shutdown(bg), nil)
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark", "claim+mark"})
}

func TestAClaimThatArrivesAfterItsReleaseIsFreed(t *testing.T) {
	ctx, cancel := context.WithCancel(bg)
	defer cancel()
	var delayed atomic.Pointer[testkit.Call]
	replies := make(chan any, 4)
	c, direct, _ := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "claim" {
			delayed.Store(call)
			cancel()
			return withhold(call)
		}
		answer, notAfter := call.Forward(), delayed.Load().Body["not_after_ms"].(float64)
		if call.Number == 3 {
			replies <- "past not_after"
			return atLogTime(answer, notAfter+1)
		}
		replies <- answer.Body["reply"]
		if call.Number == 1 {
			replies <- delayed.Load().Forward().Body["reply"]
		}
		return atLogTime(answer, notAfter) // The client sleeps only for the difference.
	})
	testkit.Is(t, executeNothing(ctx, t, c), context.Canceled)
	testkit.Equal(t, []any{<-replies, <-replies, <-replies, <-replies}, []any{"fenced", "granted", "released", "past not_after"})
	testkit.Equal(t, record(t, direct, "k").State, hapax.StateOpen)
}

func TestAReleaseIsRepeatedOnlyAfterATransientRefusal(t *testing.T) {
	for name, want := range map[string]struct {
		status int
		state  hapax.State
		verbs  []string
	}{
		"forbidden": {http.StatusForbidden, hapax.StateClaimed, []string{"claim+mark", "release"}},
		"quota":     {http.StatusTooManyRequests, hapax.StateOpen, []string{"claim+mark", "release", "release"}},
	} {
		t.Run(name, func(t *testing.T) {
			c, direct, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
				switch {
				case call.Verb == "claim":
					call.Forward()
					return testkit.Problem(http.StatusUnauthorized, "unauthenticated", false)
				case call.Number == 1:
					return testkit.Problem(want.status, name, true)
				}
				return call.Forward()
			})
			testkit.Equal(t, asError(t, executeNothing(bg, t, c)).Reply, "unauthenticated")
			testkit.Is(t, c.Shutdown(bg), nil)
			testkit.Equal(t, relay.Verbs(), want.verbs)
			r, err := direct.Get(bg, hapax.Address{Operation: operation, Key: "k"}, hapax.GetParams{})
			testkit.Is(t, err, nil)
			testkit.Equal(t, r.State, want.state)
		})
	}
}
