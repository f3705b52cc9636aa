package hapax

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"hapax/internal/wire"
)

const (
	defaultConcurrency = 8
	pollInterval       = 500 * time.Millisecond
)

// AnyFlow is a [*Flow] of any types.
type AnyFlow interface {
	served(tenant string) (servedFlow, error)
}

// A Worker finishes the flows that their callers have left. Any number may run beside each other.
type Worker struct {
	Flows []AnyFlow
	// Tenant is served with those below it. The default is that of each flow.
	Tenant string
	// Concurrency is how many flows run at once. The default is 8.
	Concurrency int
}

// Run serves until ctx is done. It then lets running steps end, leaves their flows to other workers, and returns nil.
// It returns an error only at once, if the worker or a flow is invalid. The flows get the values of ctx, and a panic in one is logged.
func (w Worker) Run(ctx context.Context) error {
	flows, err := w.check()
	if err != nil {
		return err
	}
	slots := make(chan struct{}, cmp.Or(w.Concurrency, defaultConcurrency))
	var running sync.WaitGroup
	for _, flow := range flows {
		running.Go(func() { flow.serve(ctx, slots, &running) })
	}
	running.Wait()
	return nil
}

func (w Worker) check() (flows []servedFlow, err error) {
	if len(w.Flows) == 0 || w.Concurrency < 0 {
		return nil, invalid("a worker needs Flows, and its Concurrency must not be negative", nil)
	}
	operations := map[string]bool{}
	for _, given := range w.Flows {
		if given == nil {
			return nil, invalid("a flow is nil", nil)
		}
		flow, err := given.served(w.Tenant)
		if err != nil {
			return nil, err
		}
		if operations[flow.operation] {
			return nil, invalid(fmt.Sprintf("two flows have the operation %s, so a worker cannot tell them apart", flow.operation), nil)
		}
		operations[flow.operation], flows = true, append(flows, flow)
	}
	return flows, nil
}

// A servedFlow is what a worker needs of a flow.
type servedFlow struct {
	client            *wire.Client
	tenant, operation string
	resume            func(ctx context.Context, address wire.Address, token uint64, revision *int64) error
}

// serve starts an attempt at each due flow once it has a slot, until ctx is done.
func (f servedFlow) serve(ctx context.Context, slots chan struct{}, running *sync.WaitGroup) {
	take := func(row *wire.Reply) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case slots <- struct{}{}:
		}
		running.Go(func() {
			defer func() { <-slots }()
			f.attempt(ctx, row)
		})
		return nil
	}

	for wasListed := true; ; {
		err := f.client.DueFlows(ctx, f.tenant, f.operation, take)
		if err != nil && wasListed && ctx.Err() == nil {
			f.client.Logger().ErrorContext(ctx, "hapax: a worker cannot list the unfinished flows", "operation", f.operation, "error", err)
		}
		wasListed = err == nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(pollInterval):
		}
	}
}

func (f servedFlow) attempt(ctx context.Context, row *wire.Reply) {
	log := f.client.Log(row.Address())
	defer func() {
		if p := recover(); p != nil { // It would end the program, and after each restart again.
			log.ErrorContext(ctx, "hapax: a flow panicked", "panic", p, "stack", string(debug.Stack()))
		}
	}()
	var revision *int64
	if row.Revisions != nil {
		revision = &row.Revisions.Last
	}

	err := f.resume(ctx, row.Address(), row.Token, revision)
	switch e, _ := errors.AsType[*Error](err); {
	case err == nil, errors.Is(err, ErrRejected):
		log.InfoContext(ctx, "hapax: a worker has finished a flow", "rejected", err != nil)
	case errors.Is(err, ErrInFlight), errors.Is(err, ErrInDoubt):
		log.WarnContext(ctx, "hapax: a flow is still unfinished", "error", err)
	case e != nil && e.Reply == "changed": // Another worker was first.
	case ctx.Err() == nil:
		log.ErrorContext(ctx, "hapax: a flow was not resumed", "error", err)
	}
}
