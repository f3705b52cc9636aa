package hapax_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

// These types are described in ../README.md, "The table of flows".
type (
	flowStep struct {
		Name, Kind, Does, Lookup string
		Value                    any
		RepeatWithinMS           int64 `json:"repeat_within_ms"`
		Catch                    bool
	}
	flowAttempt struct {
		Steps      []flowStep
		Then, Gets string
		Ran        []string
		Result     any
		Blocked    bool
		Verdict    *struct {
			Step, Verdict string
			Result        any
		}
	}
)

var errOrdinary = errors.New("an ordinary failure")

func TestFlowCases(t *testing.T) {
	t.Parallel()
	file, err := os.Open("../flow-cases.json")
	testkit.Is(t, err, nil)
	defer file.Close()
	var table struct {
		Cases []struct {
			Name     string
			Attempts []flowAttempt
		}
	}
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	testkit.Is(t, decoder.Decode(&table), nil)

	for _, c := range table.Cases {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			runner := flowRunner{t: t, client: testkit.Client(t, hapax.Config{}), keys: map[string]string{}}
			for _, attempt := range c.Attempts {
				runner.attempt(attempt)
			}
		})
	}
}

type flowRunner struct {
	t      *testing.T
	client *hapax.Client
	keys   map[string]string
	ran    []string
}

func (r *flowRunner) attempt(attempt flowAttempt) {
	t := r.t
	r.ran = []string{}
	flow := hapax.NewFlow(r.client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ purchase) (any, error) {
		values := []any{}
		for _, step := range attempt.Steps {
			value, err := r.take(ctx, run, step)
			if err != nil && !step.Catch {
				return nil, err
			}
			if errors.Is(err, hapax.ErrRejected) || errors.Is(err, hapax.ErrTryAgain) || err != nil {
				value = "caught"
			}
			values = append(values, value)
		}
		return actAs(attempt.Then, values)
	})

	done, err := flow.Execute(t.Context(), "k", purchase{Amount: 1}, hapax.Wait(0))
	gets, result := "success", done.Value
	if e, ok := errors.AsType[*hapax.Error](err); ok {
		if gets = e.Reply; gets == "rejected" {
			testkit.Is(t, e.Result.Decode(&result), nil)
		}
		testkit.Equal(t, e.Blocked, attempt.Blocked)
	} else if err == errOrdinary {
		gets = "own"
	} else {
		testkit.Is(t, err, nil)
	}
	testkit.Equal(t, []any{gets, result, r.ran}, []any{attempt.Gets, attempt.Result, attempt.Ran})

	record := payRecord(t, r.client)
	testkit.Equal(t, record.Flow != nil && record.Flow.Blocked, attempt.Blocked)
	if verdict := attempt.Verdict; verdict != nil {
		params := hapax.ResolveParams{Step: verdict.Step, NothingHappened: verdict.Verdict == "release", Reason: "a test"}
		if verdict.Verdict == "complete" {
			params.Complete = &hapax.CompleteParams{Result: verdict.Result}
		}
		testkit.Is(t, r.client.Resolve(t.Context(), record.Address, record.Token, params), nil)
	}
}

func (r *flowRunner) take(ctx context.Context, run *hapax.FlowRun, step flowStep) (any, error) {
	work := func(context.Context) (any, error) {
		r.ran = append(r.ran, step.Name)
		return actAs(step.Does, step.Value)
	}
	if step.Kind == "read" {
		return run.Read(ctx, step.Name, work)
	}

	var opts []hapax.Option
	if step.RepeatWithinMS != 0 {
		opts = append(opts, hapax.RepeatWithin(time.Duration(step.RepeatWithinMS)*time.Millisecond))
	}
	if step.Lookup != "" {
		opts = append(opts, hapax.Lookup(0, func(_ context.Context, key string) (*any, error) {
			r.noteKey(step.Name, key)
			found, err := actAs(step.Lookup, "found")
			return &found, err
		}))
	}
	return run.Step(ctx, step.Name, func(ctx context.Context, key string) (any, error) {
		r.noteKey(step.Name, key)
		return work(ctx)
	}, opts...)
}

func (r *flowRunner) noteKey(step, key string) {
	if known := r.keys[step]; key == "" || known != "" && known != key {
		r.t.Errorf("the step %s has the key %q after %q", step, key, known)
	}
	r.keys[step] = key
}

func actAs(does string, value any) (any, error) {
	switch does {
	case "reject":
		return nil, hapax.Reject(value)
	case "nothing_happened", "nothing":
		return nil, hapax.NothingHappened("a test")
	case "fail", "unknown":
		return nil, errOrdinary
	}
	return value, nil
}
