package hapax_test

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

const maxAlone = 4

// busy returns a client that has as many requests under way as may go alone, until the test ends.
func busy(t *testing.T, onBatch func(*testkit.Call) *testkit.Answer) (c, direct *hapax.Client, relay *testkit.Relay) {
	return busyWith(t, onBatch, (*testkit.Call).Forward)
}

func busyWith(t *testing.T, onBatch, onAlone func(*testkit.Call) *testkit.Answer) (c, direct *hapax.Client, relay *testkit.Relay) {
	arrived := make(chan struct{})
	c, direct, relay = relayed(t, hapax.Config{Timeout: 10 * time.Minute}, func(call *testkit.Call) *testkit.Answer {
		switch {
		case call.Body["key"] == "held":
			if call.Number <= maxAlone {
				arrived <- struct{}{}
			}
			<-call.Abandoned
			return nil
		case call.Verb == "batch":
			return onBatch(call)
		case call.Verb == "release":
			return call.Forward().With("witness", map[string]any{"time_ms": 1 << 50})
		}
		return onAlone(call)
	})
	ctx, cancel := context.WithCancel(bg)
	t.Cleanup(cancel)
	for range maxAlone {
		go c.Get(ctx, hapax.Address{Operation: operation, Key: "held"}, hapax.GetParams{})
		<-arrived
	}
	return c, direct, relay
}

func TestCallsThatShareARequestGetTheirOwnReplies(t *testing.T) {
	c, _, relay := busy(t, (*testkit.Call).Forward)
	var runs atomic.Int32
	var callers sync.WaitGroup
	for n := range 40 {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for range 2 {
				done, err := hapax.Execute(bg, c, operation, strconv.Itoa(n), n, func(context.Context, *hapax.Run) (int, error) {
					runs.Add(1)
					return n, nil
				})
				if err != nil || done.Value != n {
					t.Error(n, done, err)
				}
			}
			if _, err := execute(c, strconv.Itoa(n), -1, 7, nil); !errors.Is(err, hapax.ErrMismatch) {
				t.Error(n, err)
			}
		}()
	}
	callers.Wait()
	testkit.Equal(t, runs.Load(), 40)
	testkit.Equal(t, relay.Verbs()[maxAlone], "batch")
}

func TestWhatABatchDoesNotTakeGoesAlone(t *testing.T) {
	for name, answer := range map[string]*testkit.Answer{
		"no route":   {Status: http.StatusNotFound},
		"overloaded": testkit.Problem(http.StatusServiceUnavailable, "overloaded", true),
		"no room":    {Status: http.StatusOK, Body: map[string]any{"answers": []any{map[string]any{"status": 413, "reply": "too_large"}}}},
		"too few":    {Status: http.StatusOK, Body: map[string]any{"answers": []any{}}},
		"no status":  {Status: http.StatusOK, Body: map[string]any{"answers": []any{map[string]any{"reply": "granted"}}}},
		"broken":     nil,
	} {
		t.Run(name, func(t *testing.T) {
			c, direct, relay := busy(t, func(*testkit.Call) *testkit.Answer { return answer })
			executeMarked(t, c, direct, "k")
			testkit.Equal(t, relay.Verbs()[maxAlone:maxAlone+2], []string{"batch", "claim+mark"})
		})
	}
}

func TestACallerThatLeavesABatchGivesItsClaimUp(t *testing.T) {
	ctx, cancel := context.WithCancel(bg)
	var batches atomic.Int32
	c, direct, _ := busy(t, func(call *testkit.Call) *testkit.Answer {
		answer := call.Forward()
		if batches.Add(1) == 1 {
			cancel()
			<-call.Abandoned
		}
		return answer
	})
	_, err := hapax.Execute(ctx, c, operation, "k", 1, func(context.Context, *hapax.Run) (int, error) { panic("it ran") })
	testkit.Is(t, err, context.Canceled)
	c.Close()
	testkit.Equal(t, record(t, direct, "k").State, hapax.StateOpen)
}

// The node needs 3.5 s for a renewal, and the lease leaves 5.6 s for it.
func TestASlowRenewalKeepsTheLease(t *testing.T) {
	slow := func(call *testkit.Call) *testkit.Answer {
		answer, verb := call.Forward(), call.Verb
		if calls, ok := call.Body["calls"].([]any); ok {
			verb = calls[0].(map[string]any)["verb"].(string)
		}
		if verb == "renew" {
			select {
			case <-time.After(3500 * time.Millisecond):
			case <-call.Abandoned:
			}
		}
		return answer
	}
	work := func(t *testing.T, c *hapax.Client) {
		_, err := hapax.Execute(bg, c, operation, "k", 1, func(ctx context.Context, _ *hapax.Run) (int, error) {
			select {
			case <-time.After(9500 * time.Millisecond):
			case <-ctx.Done():
			}
			return 7, context.Cause(ctx)
		}, hapax.Lease(10*time.Second))
		testkit.Is(t, err, nil)
	}

	t.Run("idle client", func(t *testing.T) {
		t.Parallel()
		c, _, _ := relayed(t, hapax.Config{}, slow)
		work(t, c)
	})
	t.Run("busy client", func(t *testing.T) {
		t.Parallel()
		c, _, _ := busyWith(t, slow, slow)
		work(t, c)
	})
}
