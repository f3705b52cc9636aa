package hapax

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"hapax/internal/crash"
	"hapax/internal/exact"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

// A Flow is work with several effects, each in a step of its [FlowRun]. A retry or a [Worker] goes on where an attempt has stopped.
// Create one with [NewFlow] and share it: it is safe for concurrent use.
type Flow[A, T any] struct {
	client    *Client
	operation string
	function  func(context.Context, *FlowRun, A) (T, error)
	opts      []Option
}

// NewFlow returns the flow of this operation. Each attempt calls function from its top, and a step that has ended returns its stored
// result. So the code between steps runs again, and must have no effect.
//
// A is a struct or a map. It is the request, and is stored for a worker until the flow ends. Every attempt gets that stored form.
//
// It takes the options of [Execute], except [ManualMark], [Retryable], [Recover], [RepeatWithin] and [ExactRequest].
// They are checked at each use.
func NewFlow[A, T any](c *Client, operation string, function func(context.Context, *FlowRun, A) (T, error), opts ...Option) *Flow[A, T] {
	return &Flow[A, T]{client: c, operation: operation, function: function, opts: slices.Clone(opts)}
}

// Execute runs the flow for the key, goes on with it, or returns what it returned before. How the function ends decides:
//   - With a result or [Reject], the flow is completed.
//   - With the refusal of a step, it is rejected too. If a [FlowRun.Step] has succeeded before, it is blocked instead.
//   - With any other error before the first effect, the key is released, and the error reaches the caller.
//   - After that, the flow is unfinished: the caller gets [ErrInFlight] with that error as its Cause, or [ErrInDoubt].
//
// A panic counts as such an error, and goes on. As in [Execute], ctx can cancel the call only until the function begins.
// The options add to those of [NewFlow], but a worker has only those. So [Fields] must be there.
func (f *Flow[A, T]) Execute(ctx context.Context, key string, arguments A, opts ...Option) (Executed[T], error) {
	e, err := f.newExecution(key, opts)
	if err != nil {
		return Executed[T]{}, err
	}
	stored, err := storeArguments(e, arguments)
	if err != nil {
		return Executed[T]{}, err
	}
	e.claim.Request = arguments
	return f.call(ctx, e, stored, func() (*lease.Lease, *wire.Reply, error) { return e.acquire(ctx, wire.Body{"flow": true}) })
}

// ExecuteInRequest is [Flow.Execute] with the tenant, the key and the fingerprint of the request from which ctx comes. Its route needs
// [hapax/hapaxhttp.OnlyFlows]. The flow keeps its first arguments, and a second call in one request is an error.
func (f *Flow[A, T]) ExecuteInRequest(ctx context.Context, arguments A, opts ...Option) (Executed[T], error) {
	request := lease.RequestOf(ctx)
	if request == nil || request.Grant.Reply.Fingerprint == "" {
		return Executed[T]{}, invalid("ExecuteInRequest needs the context of a request with a key, on a route with OnlyFlows", nil)
	}
	e, err := f.newExecution(request.Grant.Address.Key, opts)
	if err != nil {
		return Executed[T]{}, err
	}
	stored, err := storeArguments(e, arguments)
	if err != nil {
		return Executed[T]{}, err
	}
	stored.Caller, _ = exact.Compact(request.Caller) // This type cannot fail.

	e.address.Tenant = request.Grant.Address.Tenant
	if !e.hasFirstSent && !e.claim.FirstSentFromKey {
		e.claim.FirstSent = request.FirstSent
	}
	body, err := e.claim.bodyWithoutRequest()
	if err != nil {
		return Executed[T]{}, err
	}
	if !request.TakeKey(f.operation) {
		return Executed[T]{}, invalid("a second ExecuteInRequest in one request would replay the first: use Execute with a key", nil)
	}
	body.Add(wire.Body{"flow": true, "fingerprint": request.Grant.Reply.Fingerprint})
	return f.call(ctx, e, stored, func() (*lease.Lease, *wire.Reply, error) { return e.acquireWith(ctx, body) })
}

func (f *Flow[A, T]) newExecution(key string, opts []Option) (execution, error) {
	if f == nil || f.client == nil || f.function == nil {
		return execution{}, invalid("the flow, its client or its function is nil", nil)
	}
	own, err := newOptions(f.opts)
	if err != nil {
		return execution{}, err
	}
	o, err := applyOptions(*own, opts)
	switch {
	case err != nil:
		return execution{}, err
	case o.manualMark || o.retryable != nil || o.lookupType != nil || o.repeatWithin != nil || o.claim.ExactRequest:
		return execution{}, invalid("a flow takes no ManualMark or ExactRequest; its steps take Retryable, Lookup and RepeatWithin", nil)
	case !maps.Equal(o.claim.Fields, own.claim.Fields):
		return execution{}, invalid("a worker needs Fields too: give it to NewFlow", nil)
	}
	if err := checkResultType(reflect.TypeFor[T](), o); err != nil {
		return execution{}, err
	}
	o.manualMark = true // Its steps stand in for the mark.
	return execution{options: o, client: f.client, address: f.client.address(Address{o.tenant, f.operation, key})}, nil
}

// call is a caller's attempt. The client of a request hears of a flow that has not ended, whatever the handler makes of it.
func (f *Flow[A, T]) call(
	ctx context.Context, e execution, given *storedArguments, acquire func() (*lease.Lease, *wire.Reply, error),
) (done Executed[T], err error) {
	err = unfinished(errPanicked.Error(), nil) // Each return replaces it.
	if request := lease.RequestOf(ctx); request != nil {
		request.Note(lease.UnfinishedFlow{Address: e.address, Reply: "in_flight"}) // The handler may stop waiting for this goroutine.
		defer func() { request.Note(unfinishedFlow(ctx, e.address, err)) }()
		if err := request.Name(ctx, e.address); err != nil {
			return Executed[T]{}, &Error{Reply: "unavailable", Detail: "the request's checkpoint does not name the flow", Cause: err}
		}
	}

	held, stored, refusal := acquire()
	switch {
	case refusal != nil:
		return Executed[T]{}, exported(e.address, refusal)
	case held == nil:
		return replay[T](stored)
	}
	return f.attempt(f.newRun(e, held), given)
}

var errPanicked = errors.New("the flow panicked or ended its goroutine")

// unfinishedFlow says what a call that returned err has left. Its Reply is empty only if the flow has ended, or has not begun.
func unfinishedFlow(ctx context.Context, address wire.Address, err error) lease.UnfinishedFlow {
	flow := lease.UnfinishedFlow{Address: address, Cause: err}
	e, isOurs := errors.AsType[*Error](err)
	switch {
	case !isOurs:
		if err != nil && ctx.Err() != nil { // It may have given up its wait for another attempt.
			flow.Reply = "in_flight"
		}
	case e.Is(ErrUnrecorded):
		flow.Reply = "in_flight"
	case e.Reply == "invalid", e.Reply == "too_large":
	case !slices.ContainsFunc([]error{ErrRejected, ErrTryAgain, ErrSpent, ErrSuperseded, ErrRevisionConflict}, e.Is):
		flow.Reply, flow.RetryAfter = e.Reply, e.RetryAfter
	}
	return flow
}

// resume is a worker's attempt. Its claim names the token that it saw, so it never starts a flow anew.
func (f *Flow[A, T]) resume(ctx context.Context, address wire.Address, token uint64, revision *int64) error {
	e, err := f.newExecution(address.Key, nil)
	if err != nil {
		return err
	}
	e.address, e.claim = address, ClaimParams{Lease: e.claim.Lease, Fields: e.claim.Fields, Revision: revision}
	body, err := e.claim.bodyWithoutRequest()
	if err != nil {
		return err
	}
	held, _, err := e.acquireWith(ctx, body.Add(wire.Body{"resumes": digits(token)}))
	if held == nil {
		return exported(address, err)
	}

	run := f.newRun(e, held)
	run.worker, run.resumes = ctx, token
	_, err = f.attempt(run, nil)
	return err
}

func (f *Flow[A, T]) newRun(e execution, held *lease.Lease) *FlowRun {
	token := held.Grant().Reply.Token
	plan := crash.PlanOf(f, crash.Attempt{
		Client: e.client.wire(), Address: e.address, Token: token,
		Resume: func(ctx context.Context) error { return f.resume(ctx, e.address, token, e.claim.Revision) },
	})
	return &FlowRun{execution: e, held: held, plan: plan}
}

// attempt calls the function, and ends the claim however that ends. given is nil for a worker.
func (f *Flow[A, T]) attempt(run *FlowRun, given *storedArguments) (Executed[T], error) {
	defer func() { // It has no effect once the claim has ended.
		run.close()
		_ = run.release(errPanicked)
	}()
	ctx, cancel := context.WithCancel(run.held.Context())
	defer cancel()

	arguments, err := restoreArguments[A](ctx, run, given)
	if err != nil {
		return Executed[T]{}, run.fail(err)
	}
	value, err := f.function(ctx, run, arguments)
	if err != nil {
		return Executed[T]{}, run.fail(err)
	}

	success := newCompletion(OutcomeSuccess, value)
	if exact.IsLazy(success.err) {
		run.block(invalid("the flow returned a function or a channel, and may not have finished", success.err))
	}
	if success.result != nil && success.result.JSON {
		value = exact.AsReplayed(value)
	}
	err = run.succeed(success)
	if err != nil && !errors.Is(err, ErrUnrecorded) {
		return Executed[T]{}, err
	}
	return Executed[T]{Value: value}, err
}

func (f *Flow[A, T]) served(tenant string) (servedFlow, error) {
	e, err := f.newExecution("", nil)
	if err != nil {
		return servedFlow{}, err
	}
	tenant = cmp.Or(tenant, e.address.Tenant)
	if err := errors.Join(wire.CheckTenant(tenant), wire.CheckOperation(f.operation)); err != nil {
		return servedFlow{}, invalid(fmt.Sprintf("the flow %q", f.operation), err)
	}
	return servedFlow{client: f.client.wire(), tenant: tenant, operation: f.operation, resume: f.resume}, nil
}
