package hapax_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

type purchase struct {
	Amount int    `json:"amount"`
	Note   string `json:"note,omitempty"`
}

type payFunction = func(context.Context, *hapax.FlowRun, purchase) (int, error)

func payRecord(t *testing.T, client *hapax.Client) hapax.Record {
	t.Helper()
	record, err := client.Get(t.Context(), hapax.Address{Operation: "pay", Key: "k"}, hapax.GetParams{})
	testkit.Is(t, err, nil)
	return record
}

func pay(t *testing.T, client *hapax.Client, function payFunction, opts ...hapax.Option) (int, error) {
	done, err := hapax.NewFlow(client, "pay", function, opts...).Execute(t.Context(), "k", purchase{Amount: 1})
	return done.Value, err
}

// counting returns the work of a step that counts its calls.
func counting(calls *atomic.Int32) func(context.Context, string) (int, error) {
	return func(context.Context, string) (int, error) { return int(calls.Add(1)), nil }
}

func failing(context.Context, string) (int, error) { return 0, errOrdinary }

func stepsOf(t *testing.T, client *hapax.Client) (steps []string) {
	t.Helper()
	for _, step := range payRecord(t, client).Flow.Steps {
		steps = append(steps, step.Name+" "+step.Status)
	}
	return steps
}

func isBlocked(err error) bool {
	e, ok := errors.AsType[*hapax.Error](err)
	return ok && e.Is(hapax.ErrInFlight) && e.Blocked
}

func TestAFlowOfTwoStepsCostsFourCallsAndNamesItsHolder(t *testing.T) {
	t.Parallel()
	relay := testkit.NewRelay(t, (*testkit.Call).Forward)
	client := testkit.Client(t, hapax.Config{Nodes: []string{relay.URL}})
	before := time.Now().Add(-time.Minute)
	_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		testkit.Equal(t, run.Started().After(before), true)
		data, err := run.Step(ctx, "bytes", func(context.Context, string) ([]byte, error) { return []byte{0xff}, nil })
		testkit.Is(t, err, nil)
		testkit.Equal(t, data, []byte{0xff})
		return run.Step(ctx, "number", counting(new(atomic.Int32)))
	}, hapax.Lease(time.Minute))
	testkit.Is(t, err, nil)
	testkit.Equal(t, relay.Verbs(), []string{"claim", "step", "step", "step"})
	testkit.Equal(t, strings.HasSuffix(relay.Calls()[0].Body["holder"].(string), fmt.Sprint(", pid ", os.Getpid())), true)
}

func TestAnIgnoredUnknownOutcomeStopsTheFlow(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	var calls atomic.Int32
	var key string
	value, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		run.Step(ctx, "first", func(_ context.Context, given string) (int, error) { key = given; return 0, errOrdinary })
		run.Step(ctx, "second", counting(&calls))
		return 7, nil
	})
	testkit.Is(t, err, hapax.ErrInDoubt)
	doubt := err.(*hapax.Error).Doubt
	testkit.Equal(t, []any{value, calls.Load(), doubt.Step, doubt.StepKey}, []any{0, int32(0), "first", key})
	_, err = idleFlow[purchase](client).Execute(t.Context(), "k", purchase{Amount: 1})
	testkit.Is(t, err, hapax.ErrInDoubt)
	testkit.Equal(t, err.(*hapax.Error).Doubt, doubt)

	counts, err := hapax.Reconcile(t.Context(), client, "pay", 0, func(context.Context, hapax.Doubt) (*int, error) { return new(1), nil })
	testkit.Is(t, err, nil)
	testkit.Equal(t, counts, hapax.Counts{Unknown: 1})
}

func TestAMistakeInAStepBlocksTheFlowAlsoIfItIsIgnored(t *testing.T) {
	t.Parallel()
	work := counting(new(atomic.Int32))
	for name, mistake := range map[string]func(context.Context, *hapax.FlowRun){
		"a bad name":      func(ctx context.Context, run *hapax.FlowRun) { run.Step(ctx, "a b", work) },
		"no work":         func(ctx context.Context, run *hapax.FlowRun) { run.Step[int](ctx, "a", nil) },
		"a claim's lease": func(ctx context.Context, run *hapax.FlowRun) { run.Step(ctx, "a", work, hapax.Lease(time.Minute)) },
		"no window":       func(ctx context.Context, run *hapax.FlowRun) { run.Step(ctx, "a", work, hapax.RepeatWithin(0)) },
		"another type": func(ctx context.Context, run *hapax.FlowRun) {
			run.Step(ctx, "a", work, hapax.Lookup(0, func(context.Context, string) (*string, error) { return nil, nil }))
		},
		"a result that is too large": func(ctx context.Context, run *hapax.FlowRun) {
			run.Step(ctx, "a", func(context.Context, string) ([]byte, error) { return make([]byte, 1<<20), nil })
		},
		"a result without a form": func(ctx context.Context, run *hapax.FlowRun) {
			run.Step(ctx, "a", func(context.Context, string) (string, error) { return "\xff", nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := testkit.Client(t, hapax.Config{})
			var calls atomic.Int32
			_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
				run.Step(ctx, "first", counting(&calls))
				mistake(ctx, run)
				run.Step(ctx, "last", counting(&calls))
				return 1, nil
			})
			testkit.Equal(t, []any{isBlocked(err), calls.Load(), stepsOf(t, client)[0]}, []any{true, int32(1), "first success"})
		})
	}
}

func TestAStepBesideAnotherBlocksTheFlow(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	var calls atomic.Int32
	var kept *hapax.FlowRun
	_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		kept = run
		return run.Step(ctx, "first", func(ctx context.Context, _ string) (int, error) {
			var other sync.WaitGroup
			other.Go(func() { run.Step(ctx, "second", counting(&calls)) })
			other.Wait()
			return 1, nil
		})
	})
	_, late := kept.Step(t.Context(), "late", counting(&calls))
	testkit.Equal(t, []any{isBlocked(err), calls.Load(), stepsOf(t, client)}, []any{true, int32(0), []string{"first success"}})
	testkit.Equal(t, strings.Contains(late.Error(), "after its flow had returned"), true)
}

func TestAFlowThatReturnsDuringAStepWaitsForItsEnd(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		began := make(chan struct{})
		go run.Step(ctx, "first", func(context.Context, string) (int, error) {
			close(began)
			for !run.HasStopped() {
				runtime.Gosched()
			}
			return 1, nil
		})
		<-began
		return 1, nil
	})
	testkit.Is(t, err, hapax.ErrInFlight)
	testkit.Equal(t, []any{isBlocked(err), stepsOf(t, client)}, []any{false, []string{"first success"}})
}

func TestAPanicGoesOnAndKeepsWhatIsKnown(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		escape   func()
		inStep   bool
		panicked any
		state    hapax.State
		steps    []string
	}{
		"between steps":    {func() { panic("bug") }, false, "bug", hapax.StateOpen, []string{"first success"}},
		"in a step":        {func() { panic("bug") }, true, "bug", hapax.StateInDoubt, []string{"first success", "second open"}},
		"Goexit in a step": {runtime.Goexit, true, nil, hapax.StateInDoubt, []string{"first success", "second open"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := testkit.Client(t, hapax.Config{})
			panicked := testkit.Escape(func() {
				pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
					run.Step(ctx, "first", counting(new(atomic.Int32)))
					if !c.inStep {
						c.escape()
					}
					return run.Step(ctx, "second", func(context.Context, string) (int, error) { c.escape(); return 0, nil })
				})
			})
			testkit.Equal(t, []any{panicked, payRecord(t, client).State, stepsOf(t, client)}, []any{c.panicked, c.state, c.steps})
		})
	}
}

func TestTheCallersCancellationDoesNotInterruptAFlow(t *testing.T) {
	t.Parallel()
	caller, cancel := context.WithCancel(t.Context())
	defer cancel()
	flow := hapax.NewFlow(testkit.Client(t, hapax.Config{}), "pay", func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		cancel()
		return run.Step(ctx, "first", func(ctx context.Context, _ string) (int, error) { return 7, ctx.Err() })
	})
	done, err := flow.Execute(caller, "k", purchase{Amount: 1})
	testkit.Is(t, err, nil)
	testkit.Equal(t, done.Value, 7)
}

func TestAStepThatDoesNotRunLeavesNoDoubt(t *testing.T) {
	t.Parallel()
	for _, trouble := range []string{"cancelled before", "cancelled during its begin", "no answer", "no answer within the lease"} {
		t.Run(trouble, func(t *testing.T) {
			t.Parallel()
			stepCtx, cancel := context.WithCancel(t.Context())
			defer cancel()
			direct := testkit.Client(t, hapax.Config{})
			var isOver atomic.Bool
			relay := testkit.NewRelay(t, func(call *testkit.Call) *testkit.Answer {
				answer := call.Forward()
				if begin, _ := call.Body["begin"].(map[string]any); begin["name"] == "second" && !isOver.Load() {
					if trouble == "no answer within the lease" {
						record := payRecord(t, direct)
						testkit.Equal(t, direct.Release(t.Context(), record.Address, record.Token, hapax.ReleaseParams{}), nil)
					}
					if strings.HasPrefix(trouble, "no answer") { // It ends the call at once, as a timeout does later.
						return testkit.Problem(http.StatusServiceUnavailable, "unavailable", true).With("field", "gap")
					}
					cancel()
				}
				return answer
			})
			client := testkit.Client(t, hapax.Config{Nodes: []string{relay.URL}, Tenant: (*wire.Client)(direct).Tenant()})
			var calls atomic.Int32
			function := func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
				run.Step(ctx, "first", counting(&calls))
				if trouble == "cancelled before" {
					cancel()
				}
				if !isOver.Load() {
					ctx = stepCtx
				}
				run.Step(ctx, "second", counting(&calls))
				isOver.Store(true)
				return int(calls.Load()), nil
			}

			_, err := pay(t, client, function, hapax.Lease(time.Minute))
			testkit.Is(t, err, hapax.ErrInFlight)
			testkit.Equal(t, calls.Load(), 1)
			value, err := pay(t, client, function)
			testkit.Is(t, err, nil)
			testkit.Equal(t, value, 2)
		})
	}
}

func TestTheRefusalOfAnotherCallIsNotThatOfAStep(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		_, err := run.Step(ctx, "first", func(ctx context.Context, key string) (int, error) {
			refuse := func(context.Context, *hapax.Run) (int, error) { return 0, hapax.Reject(1) }
			_, err := hapax.Execute(ctx, client, "inner", key, 1, refuse)
			return 0, err
		})
		testkit.Equal(t, errors.Is(err, hapax.ErrRejected), false)
		return 0, err
	})
	testkit.Is(t, err, hapax.ErrInDoubt)
}

func TestAWrappedRefusalOfAStepEndsTheFlow(t *testing.T) {
	t.Parallel()
	_, err := pay(t, testkit.Client(t, hapax.Config{}), func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		_, err := run.Step(ctx, "psp", failing, hapax.Rejected(func(err error) bool { return err == errOrdinary }))
		return 0, fmt.Errorf("charging: %w", err)
	})
	testkit.Is(t, err, hapax.ErrRejected)
	testkit.Equal(t, string(err.(*hapax.Error).Result.Data), `{"error":"errorString","message":"an ordinary failure"}`)
}

func TestAStoredResultOfAnotherTypeBlocksTheFlow(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		run.Step(ctx, "first", func(context.Context, string) (string, error) { return "text", nil })
		return 0, errOrdinary
	})
	testkit.Equal(t, err.(*hapax.Error).Cause, errOrdinary)
	_, err = pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		return run.Step(ctx, "first", failing)
	})
	testkit.Equal(t, isBlocked(err), true)
}

func TestAFlowIsRefusedBeforeItsClaim(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{Nodes: []string{testkit.Gone(t)}})
	type hidden struct {
		ID     int
		Secret string `json:"-"`
	}
	for want, err := range map[string]error{
		"no JSON object":       refusalOfFlow(t, client, "an id"),
		"over 128 KiB":         refusalOfFlow(t, client, purchase{Note: strings.Repeat("a", 128<<10)}),
		"JSON loses a field":   refusalOfFlow(t, client, hidden{1, "s"}),
		"type in an interface": refusalOfFlow(t, client, struct{ Order any }{purchase{}}),
		"its steps take":       refusalOfFlow(t, client, purchase{}, hapax.RepeatWithin(time.Hour)),
		"give it to NewFlow":   refusalOfFlow(t, client, purchase{}, hapax.Fields(map[string]string{"amount": "/amount"})),
		"a worker needs Flows": hapax.Worker{}.Run(t.Context()),
		"its function is nil":  hapax.Worker{Flows: []hapax.AnyFlow{hapax.NewFlow(client, "pay", payFunction(nil))}}.Run(t.Context()),
		"tell them apart":      hapax.Worker{Flows: []hapax.AnyFlow{idleFlow[purchase](client), idleFlow[hidden](client)}}.Run(t.Context()),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func idleFlow[A any](client *hapax.Client) *hapax.Flow[A, int] {
	return hapax.NewFlow(client, "pay", func(context.Context, *hapax.FlowRun, A) (int, error) { return 0, nil })
}

func refusalOfFlow[A any](t *testing.T, client *hapax.Client, arguments A, opts ...hapax.Option) error {
	_, err := idleFlow[A](client).Execute(t.Context(), "k", arguments, opts...)
	return err
}

func TestExecuteWithAWindowRunsAgainWithTheSameKey(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	var keys []string
	work := func(_ context.Context, run *hapax.Run) (int, error) {
		keys = append(keys, run.StepKey())
		return 7, []error{errOrdinary, hapax.NothingHappened("a test"), nil}[len(keys)-1]
	}
	for _, want := range []error{errOrdinary, hapax.ErrTryAgain, nil, nil} {
		_, err := hapax.Execute(t.Context(), client, "pay", "k", 1, work, hapax.RepeatWithin(time.Hour))
		testkit.Is(t, err, want)
	}
	testkit.Equal(t, keys, []string{keys[0], keys[0], keys[0]})
	testkit.Equal(t, len(keys[0]), 36)
}

func TestADoubtHasTheStepKeyOfItsWork(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]hapax.Option{"plain": nil, "after its window": {hapax.RepeatWithin(time.Millisecond)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := testkit.Client(t, hapax.Config{})
			var key string
			work := func(_ context.Context, run *hapax.Run) (int, error) { key = run.StepKey(); return 0, errOrdinary }
			err := errOrdinary
			for tries := 0; err == errOrdinary && tries < 1000; tries++ {
				_, err = hapax.Execute(t.Context(), client, "pay", "k", 1, work, opts...)
			}
			testkit.Is(t, err, hapax.ErrInDoubt)
			testkit.Equal(t, []any{err.(*hapax.Error).Doubt.StepKey, len(key)}, []any{key, 36})

			find := func(_ context.Context, doubt hapax.Doubt) (*int, error) { return new(len(doubt.StepKey)), nil }
			done, err := hapax.Execute(t.Context(), client, "pay", "k", 1, work, append(opts, hapax.Recover(0, find))...)
			testkit.Is(t, err, nil)
			testkit.Equal(t, done.Value, 36)
		})
	}
}
