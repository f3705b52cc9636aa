package hapaxtest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"hapax"
	"hapax/internal/crash"
	"hapax/internal/wire"
)

// A Crash is one run of [CrashEverywhere].
type Crash struct {
	// Place is where the flow has crashed, such as "after psp".
	Place string
	// StepInDoubt names the plain step that would have needed an operator, or is empty. The test has given the true verdict.
	StepInDoubt string
}

// CrashEverywhere runs a flow once for each place at which it can crash: before and after each effect and each write. It finishes the
// flow as a worker would, outside of any request and without waiting for a lease, and calls check. At last, it runs without a crash.
//
// call must start the flow with a new key each time, itself or through a request, and may ignore its error. check returns an error
// unless each effect has happened once. An effect between steps happens twice, so the test fails and names the place.
//
// To the function, a crash is an error of its step. No other test may use the flow meanwhile, and no worker may serve it.
func CrashEverywhere(t testing.TB, flow hapax.AnyFlow, call func(), check func(Crash) error) (crashes []Crash) {
	t.Helper()
	for number := 0; ; number++ {
		p := &plan{left: number, ends: map[string]*wire.End{}}
		crashed, err := p.run(t.Context(), flow, call)
		if err == nil {
			err = check(crashed)
		}
		switch {
		case err != nil && crashed.Place == "":
			t.Fatalf("without a crash: %v", err)
		case err != nil:
			t.Fatalf("after a crash %s: %v", crashed.Place, err)
		case crashed.Place == "":
			return crashes
		}
		crashes = append(crashes, crashed)
	}
}

// A plan crashes at one place. Those before the first effect do not count, since no worker would run the flow.
type plan struct {
	mu      sync.Mutex // A server runs the flow on another goroutine.
	left    int        // places to pass
	attempt *crash.Attempt
	place   string
	ends    map[string]*wire.End
}

func (p *plan) NoteStep(name string, end *wire.End) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ends[name] = end
}

func (p *plan) Crashes(place string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.ends) == 0 || p.place != "" {
		return false
	}
	if p.left--; p.left < 0 {
		p.place = place
	}
	return p.place != ""
}

func (p *plan) follow(attempt crash.Attempt) crash.Plan {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.place == "" {
		p.attempt = &attempt
	}
	return p
}

// run lets the flow crash, and finishes it. The place is empty if the flow has no further one.
func (p *plan) run(ctx context.Context, flow hapax.AnyFlow, call func()) (crashed Crash, err error) {
	stop, ok := crash.Watch(flow, p.follow)
	if !ok {
		return crashed, errors.New("another test is crashing this flow")
	}
	defer stop()
	call()

	p.mu.Lock()
	attempt, place := p.attempt, p.place
	p.mu.Unlock()
	if attempt == nil {
		return crashed, errors.New("call has not run the flow: give it a new key each time")
	}
	if crashed.Place = place; place == "" {
		return crashed, nil
	}

	if crashed.StepInDoubt, err = p.lapse(ctx, attempt); err != nil {
		return crashed, err
	}
	if err := attempt.Resume(ctx); err != nil && !errors.Is(err, hapax.ErrRejected) {
		return crashed, fmt.Errorf("a worker could not finish the flow: %w", err)
	}
	return crashed, nil
}

// lapse ends the claim as the end of its lease would, and gives the true verdict on a step in doubt.
func (p *plan) lapse(ctx context.Context, attempt *crash.Attempt) (stepInDoubt string, err error) {
	call := func(verb string, body wire.Body) (*wire.Reply, error) {
		return attempt.Client.Call(ctx, verb, attempt.Address.Body(body), attempt.Client.Timeout())
	}
	ofClaim := wire.Body{"token": strconv.FormatUint(attempt.Token, 10), "reason": "a test has let it crash"}
	if _, err := call("release", ofClaim); err != nil {
		return "", err
	}
	record, err := call("get", nil)
	if err != nil || record.Flow == nil || record.Flow.StepInDoubt == "" {
		return "", err
	}

	step := record.Flow.StepInDoubt
	verdict := wire.Body{"verdict": "release"}
	if end := p.ends[step]; end != nil && end.Outcome != "" {
		verdict = end.Members().Add(wire.Body{"verdict": "complete"})
	}
	_, err = call("resolve", verdict.Add(ofClaim).Add(wire.Body{"step": step}))
	return step, err
}
