package hapax

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"hapax/internal/ending"
	"hapax/internal/exact"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

const (
	maxRefusalText = 32 << 10 // fits into a result even if every byte is escaped
	maxLapses      = 2        // grants that may end before the work begins, once the wait is over
)

// Executed is the result of [Execute].
type Executed[T any] struct {
	// Value is what the work returned, with the JSON form in each interface, as in a replay.
	// It is also set with ErrUnrecorded and ErrLostLease, if Error.Outcome is OutcomeSuccess.
	Value T
	// Replayed is true if the work has succeeded in an earlier call.
	Replayed bool
}

// Execute runs work once for the key, or returns what it returned before. The same key with another request is [ErrMismatch].
//
// Request and result are a []byte, or values that encoding/json writes without loss. The key may hold any bytes.
// The request must not be nil or empty. Its types and its fields with the tag `json:"-"` are compared too.
//
// Execute claims and marks the key, calls work on the calling goroutine, and records how it ended:
//   - With a result or [Reject], the key is completed.
//   - With [NothingHappened], the key is released.
//   - With any other error, a panic or runtime.Goexit, the key is in doubt. The error or panic reaches the caller.
//     With [RepeatWithin], the next call runs the work again instead.
//
// ctx can cancel Execute only until the work begins, because an interrupted effect is in doubt. The work's context has the
// values of ctx. It is cancelled when Execute returns, or with the cause [ErrLostLease] if the lease cannot be renewed.
func Execute[T any](
	ctx context.Context, c *Client, operation, key string, request any,
	work func(context.Context, *Run) (T, error), opts ...Option,
) (Executed[T], error) {
	o, err := newOptions(opts)
	if err != nil {
		return Executed[T]{}, err
	}
	if work == nil {
		return Executed[T]{}, invalid("the work is nil", nil)
	}
	if err := checkResultType(reflect.TypeFor[T](), o); err != nil {
		return Executed[T]{}, err
	}
	o.claim.Request = request
	o.manualMark = o.manualMark || o.repeatWithin != nil // Its grant begins its step.
	e := execution{options: o, client: c, address: c.address(Address{o.tenant, operation, key})}
	held, stored, err := e.acquire(ctx, wire.Body{"repeat_within_ms": o.repeatWithinMS()})
	if err != nil {
		return Executed[T]{}, exported(e.address, err)
	}
	if held == nil {
		return replay[T](stored)
	}

	defer held.Fail("the work panicked or ended its goroutine") // It has no effect once the claim has ended.
	workCtx, cancel := context.WithCancel(held.Context())
	defer cancel()
	value, err := work(workCtx, (*Run)(held))
	if err != nil {
		return Executed[T]{}, e.fail(held, err)
	}
	success := newCompletion(OutcomeSuccess, value)
	if exact.IsLazy(success.err) {
		const reason = "the work returned a function or a channel, and may not have finished"
		held.Fail(reason)
		return Executed[T]{}, &Error{Reply: "unrecorded", Detail: reason, Cause: success.err}
	}
	if success.result != nil && success.result.JSON {
		value = exact.AsReplayed(value)
	}
	return Executed[T]{Value: value}, e.complete(held, success)
}

func checkResultType(t reflect.Type, o *options) error {
	if err := exact.CheckType(t); err != nil {
		return invalid("the result cannot be stored", err)
	}
	switch found := o.lookupType; {
	case found == nil:
		return nil
	case o.lookup == nil:
		return invalid("the lookup of Recover or Lookup is nil", nil)
	case !found.AssignableTo(t) && reflect.PointerTo(found) != t:
		return invalid(fmt.Sprintf("the lookup finds %v, but the work returns %v", found, t), nil)
	}
	return nil
}

const ranBefore = "it ran before"

// refusalOf returns the error for a stored outcome, or nil for a success.
func refusalOf(stored *wire.Reply) error {
	if outcome := Outcome(stored.Outcome); outcome != OutcomeSuccess {
		return &Error{Reply: "rejected", Detail: ranBefore, Outcome: outcome, Result: resultOf(stored)}
	}
	return nil
}

func replay[T any](stored *wire.Reply) (Executed[T], error) {
	if err := refusalOf(stored); err != nil {
		return Executed[T]{}, err
	}
	var value T
	result := resultOf(stored)
	if err := result.Decode(&value); err != nil {
		return Executed[T]{Replayed: true}, &Error{Reply: "spent", Detail: ranBefore, Outcome: OutcomeSuccess, Result: result, Cause: err}
	}
	return Executed[T]{Value: value, Replayed: true}, nil
}

// An execution is one call of Execute.
type execution struct {
	*options
	client  *Client
	address wire.Address
}

func (e execution) log() *slog.Logger { return e.client.wire().Log(e.address) }

// acquire returns the lease under which to run the work, or else the reply with the stored outcome.
// form has the members of a flow or a one-step form.
func (e execution) acquire(ctx context.Context, form wire.Body) (*lease.Lease, *wire.Reply, error) {
	bodies, err := e.client.claimBodies(e.address.Operation, e.claim)
	if err != nil {
		return nil, nil, err
	}
	for _, body := range bodies {
		body.Add(form)
	}
	return e.acquireWith(ctx, bodies...)
}

// acquireWith is acquire for the members of a claim, in each form of its request.
func (e execution) acquireWith(ctx context.Context, bodies ...wire.Body) (*lease.Lease, *wire.Reply, error) {
	lease.NoteClaim(ctx)

	deadline := time.Now()
	nested := lease.IsHeld(ctx, e.address)
	if !nested {
		deadline = deadline.Add(e.claim.Wait)
	}
	mayRecover, lapses := e.lookup != nil, 0
	for {
		waits := time.Now().Before(deadline)
		held, reply, err := e.claimOnce(ctx, bodies[0], deadline)
		switch {
		case held != nil:
			return held, nil, nil
		case err == nil && reply.Name != "replayed":
			return nil, nil, wire.NewError(reply.Name, "this is not a reply to a claim")
		case wire.Is(err, "in_flight") && nested:
			refusal := wire.NewError("in_flight", "Execute is nested: the work that holds this key would wait for itself")
			refusal.Revision = reply.Revision
			return nil, nil, refusal
		case wire.Is(err, "mismatch") && len(bodies) > 1:
			bodies = bodies[1:]
		case wire.Is(err, "ended", "fenced"):
			if lapses++; !waits && lapses > maxLapses {
				return nil, nil, wire.NewError("ended", "each lease was over before the work could begin")
			}
		case wire.Is(err, "in_doubt") && mayRecover && isSameRevision(reply.Revision, e.claim.Revision):
			// For the doubt of another revision, the lookup would answer for another request.
			mayRecover = false
			if !e.client.resolver(e.recoverAfter, e.lookup, e.retention).Recover(ctx, e.address, reply) {
				return nil, nil, err
			}
		default:
			return nil, reply, err
		}
	}
}

// claimOnce claims the key with a new nonce, and begins the lease if it is granted.
func (e execution) claimOnce(ctx context.Context, body wire.Body, waitUntil time.Time) (*lease.Lease, *wire.Reply, error) {
	client := e.client.wire()
	claim := client.NewClaim(e.address, body)
	defer claim.End(ctx)
	reply, err := claim.Send(ctx, !e.manualMark, waitUntil)
	if err != nil || reply.Name != "granted" {
		return nil, reply, err
	}
	grant := lease.Grant{
		Address: e.address, Reply: reply, Sent: claim.Sent, Nonce: claim.Nonce(),
		Length: e.claim.Lease, Timeout: client.Timeout(), Value: e.claim.Value, Revision: e.claim.Revision,
	}
	held, err := lease.Begin(ctx, client, grant, !e.manualMark)
	return held, reply, err
}

// fail ends the claim of work that returned err, and returns the error for the caller.
func (e execution) fail(held *lease.Lease, err error) error {
	if rejection := ending.Find[*ending.Rejection](err); rejection != nil {
		return e.reject(held, rejection.Result, err)
	}
	if nothing := ending.Find[*ending.NothingHappened](err); nothing != nil {
		held.Release(nothing.Reason)
		return &Error{Reply: "try_again", Cause: err}
	}
	if ending.Matches(err, e.rejected) {
		return e.reject(held, describeRefusal(err, maxRefusalText), err)
	}
	reason := fmt.Sprintf("the work returned %T", err) // Not its text, which may hold secrets.
	if ending.Matches(err, e.retryable) {
		held.Release(reason + ", which is retryable")
		return err
	}
	held.Fail(reason)
	if errors.As(err, new(*Error)) { // The error of another call must not pass for that of this one.
		return &Error{Reply: "unrecorded", Detail: "the work failed", Cause: err}
	}
	return err
}

func (e execution) reject(held *lease.Lease, why any, cause error) error {
	refusal := newCompletion(OutcomeRejected, why)
	if err := e.complete(held, refusal); err != nil {
		return err
	}
	return &Error{Reply: "rejected", Outcome: OutcomeRejected, Result: refusal.result, Cause: cause}
}

func (e execution) complete(held *lease.Lease, c completion) error {
	_, err := held.Complete("complete", c.body(held.Context(), e.client, e.address, e.retention))
	return e.unrecorded(c, err)
}

// unrecorded returns the error for an outcome whose recording returned err, or nil.
func (e execution) unrecorded(c completion, err error) error {
	if err == nil {
		return nil
	}
	reply := "unrecorded"
	if wire.Is(err, "fenced") {
		reply = "fenced"
	}
	return &Error{Reply: reply, Detail: "the work ran", Outcome: c.outcome, Result: c.result, Cause: exported(e.address, err)}
}

// describeRefusal returns the result for an error that Rejected matches.
func describeRefusal(err error, limit int) any {
	return map[string]string{"error": typeName(err), "message": wire.Clip(err.Error(), limit)}
}

func typeName(err error) string {
	t := reflect.TypeOf(err)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Name()
}
