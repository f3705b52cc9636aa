package hapax_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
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
		return call.Forward()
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

// A call leaves a slow batch and begins again, for which a lease has no time.
func TestARenewalGoesAlone(t *testing.T) {
	c, _, relay := busy(t, (*testkit.Call).Forward)
	_, err := hapax.Execute(bg, c, operation, "k", 1, func(ctx context.Context, run *hapax.Run) (int, error) {
		return 7, run.Checkpoint(ctx, 1)
	})
	testkit.Is(t, err, nil)
	testkit.Equal(t, slices.ContainsFunc(relay.Verbs(), func(verb string) bool { return strings.HasPrefix(verb, "renew") }), true)
}
