package hapax_test

import (
	"context"
	"sync/atomic"
	"testing"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

var payAddress = hapax.Address{Operation: "pay", Key: "k"}

// leaveUnfinished begins a flow whose step "first" succeeds with 1.
func leaveUnfinished(t *testing.T, client *hapax.Client, key string, opts ...hapax.Option) {
	t.Helper()
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		run.Step(ctx, "first", counting(new(atomic.Int32)))
		return 0, errOrdinary
	}, opts...)
	_, err := flow.Execute(t.Context(), key, purchase{Amount: 5, Note: "first"})
	testkit.Is(t, err, hapax.ErrInFlight)
}

func TestWorkersFinishAFlowOnceWithItsArguments(t *testing.T) {
	t.Parallel()
	tenant := wire.Nonce()
	client := testkit.Client(t, hapax.Config{Tenant: tenant})
	address := hapax.Address{Tenant: tenant + "/below", Operation: "pay", Key: "\xff"}
	leaveUnfinished(t, client, address.Key, hapax.Tenant(address.Tenant), hapax.Revision(3))

	var calls atomic.Int32
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, p purchase) ([]any, error) {
		first, _ := run.Step(ctx, "first", failing)
		second, err := run.Step(ctx, "second", counting(&calls))
		revision, _ := run.Revision()
		return []any{first, second, p, revision, run.Address() == address}, err
	})
	testkit.Serve(t, flow)
	testkit.Serve(t, flow)
	record := testkit.Await(t, client, address, testkit.IsCompleted)
	testkit.Equal(t, []any{string(record.Result.Data), calls.Load()}, []any{`[1,1,{"amount":5,"note":"first"},3,true]`, int32(1)})
}

func TestARetryGetsTheFirstArguments(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	fields := hapax.Fields(map[string]string{"amount": "/amount"})
	leaveUnfinished(t, client, "k", fields)
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, p purchase) (string, error) {
		_, err := run.Step(ctx, "first", failing)
		return p.Note, err
	}, fields)
	_, err := flow.Execute(t.Context(), "k", purchase{Amount: 6})
	testkit.Is(t, err, hapax.ErrMismatch)
	done, err := flow.Execute(t.Context(), "k", purchase{Amount: 5, Note: "second"})
	testkit.Is(t, err, nil)
	testkit.Equal(t, done.Value, "first")
}

func TestArgumentsThatComeBackAsAnotherRequestBlockTheFlow(t *testing.T) {
	t.Parallel()
	type lessened struct {
		Amount int `json:"amount"`
	}
	type retyped struct {
		Amount string `json:"amount"`
	}
	for want, flow := range map[string]func(*hapax.Client) hapax.AnyFlow{
		"the stored arguments are another request now":       func(c *hapax.Client) hapax.AnyFlow { return idleFlow[lessened](c) },
		"the stored arguments do not fit hapax_test.retyped": func(c *hapax.Client) hapax.AnyFlow { return idleFlow[retyped](c) },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			client := testkit.Client(t, hapax.Config{})
			leaveUnfinished(t, client, "k")
			testkit.Serve(t, flow(client))
			standsStill := func(r hapax.Record) bool { return r.Flow.Blocked && r.State == hapax.StateOpen }
			record := testkit.Await(t, client, payAddress, standsStill)
			testkit.Equal(t, record.ReleaseReason, want)
		})
	}
}

func TestAWorkerOutlivesAPanic(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	leaveUnfinished(t, client, "k")
	var attempts atomic.Int32
	testkit.Serve(t, hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		if attempts.Add(1) == 1 {
			panic("bug")
		}
		return run.Step(ctx, "first", failing)
	}))
	testkit.Await(t, client, payAddress, testkit.IsCompleted)
	testkit.Equal(t, attempts.Load(), 2)
}

func TestAStoppingWorkerLetsItsStepEndAndBeginsNoOther(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	leaveUnfinished(t, client, "k")
	serving, stop := context.WithCancel(t.Context())
	defer stop()
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
		run.Step(ctx, "first", failing)
		run.Step(ctx, "second", func(ctx context.Context, _ string) (int, error) { stop(); return 1, ctx.Err() })
		return run.Step(ctx, "third", failing)
	})
	testkit.Is(t, hapax.Worker{Flows: []hapax.AnyFlow{flow}}.Run(serving), nil)
	testkit.Equal(t, payRecord(t, client).State, hapax.StateOpen)
	testkit.Equal(t, stepsOf(t, client), []string{"first success", "second success"})
}
