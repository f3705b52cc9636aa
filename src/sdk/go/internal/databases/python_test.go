package databases

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/crash"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

// payArguments has a member for each parameter of the flow in Python.
type payArguments struct {
	Order  order `json:"order"`
	Amount int   `json:"amount"`
}

func (l *ledger) sharedFlow() *hapax.Flow[payArguments, []any] {
	return hapax.NewFlow(l.client, "pay", func(ctx context.Context, run *hapax.FlowRun, a payArguments) ([]any, error) {
		testkit.Equal(l.t, a, payArguments{order{"k"}, 5})
		psp, err := run.Step(ctx, "psp", func(_ context.Context, key string) (string, error) { return key, nil })
		if err != nil {
			return nil, err
		}
		booked, err := l.step(ctx, run, "book", func(tx tx) (string, error) { _, err := book("go")(tx); return "gö", err })
		return []any{a.Amount, psp, booked}, err
	}, hapax.Lease(time.Minute))
}

// python runs python_flow.py, and returns the key that it has printed.
func (l *ledger) python(task string) string {
	path, _, _ := strings.Cut(strings.TrimPrefix(l.source, "file:"), "?")
	cmd := exec.CommandContext(l.t.Context(), "python3", "python_flow.py", path, task)
	cmd.Env, cmd.Stderr = append(os.Environ(), "HAPAX_TENANT="+(*wire.Client)(l.client).Tenant()), os.Stderr
	output, err := cmd.Output()
	testkit.Is(l.t, err, nil)
	return strings.TrimSpace(string(output))
}

// assertEnded checks the result that a retry in Go gets, and that only this language has booked.
func (l *ledger) assertEnded(pspKey, language, booked string) {
	t := l.t
	testkit.Await(t, l.client, hapax.Address{Operation: "pay", Key: "k"}, testkit.IsCompleted)
	done, err := l.sharedFlow().Execute(t.Context(), "k", payArguments{order{"k"}, 5})
	testkit.Is(t, err, nil)
	testkit.Equal(t, []any{fmt.Sprint(done.Value), done.Replayed, l.booked()}, []any{fmt.Sprint([]any{5, pspKey, booked}), true, language})

	for _, want := range []int{0, 1} {
		l.must("UPDATE hapax_steps SET review_at_ms = 0")
		deleted, err := l.prune()
		testkit.Is(t, err, nil)
		testkit.Equal(t, deleted, want)
	}
}

func TestGoFinishesAFlowThatPythonBegan(t *testing.T) {
	t.Parallel()
	l := newLedger(t, "sqlite", false)
	key := l.python("begin")
	testkit.Equal(t, l.record("k").Flow.Steps[1], hapax.JournalStep{Name: "book", Kind: "transaction", Status: "open"})
	l.lapse("k")
	testkit.Serve(t, l.sharedFlow())
	l.assertEnded(key, "python", "pythön")
}

// crashAt is a plan that crashes at this place.
type crashAt string

func (crashAt) NoteStep(string, *wire.End) {}

func (c crashAt) Crashes(place string) bool { return place == string(c) }

func TestPythonFinishesAFlowThatGoBegan(t *testing.T) {
	t.Parallel()
	l := newLedger(t, "sqlite", false)
	flow := l.sharedFlow()
	stop, _ := crash.Watch(flow, func(crash.Attempt) crash.Plan { return crashAt("after book") })
	defer stop()
	_, err := flow.Execute(t.Context(), "k", payArguments{order{"k"}, 5})
	testkit.Is(t, err, hapax.ErrInFlight)
	l.lapse("k")
	l.assertEnded(l.python("finish"), "go", "gö")
}
