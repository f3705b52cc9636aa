package hapax

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"hapax/internal/crash"
	"hapax/internal/ending"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

// A FlowRun is one attempt at a [Flow], and has its steps. They run one after another: a second one at the same time blocks the flow.
//
// The function may handle two errors of a step and go on, and every later attempt then gets the same: [ErrRejected], and
// [ErrTryAgain], which says that the step had no effect. It must match them with [errors.Is] first: going on past an ignored one
// blocks the flow. After any other, no further step runs and the flow does not complete.
type FlowRun struct {
	execution execution
	held      *lease.Lease
	caller    string
	plan      crash.Plan      // nil outside of a test
	worker    context.Context // done when the worker stops; nil for a caller
	resumes   uint64          // the token that the worker saw

	// The node holds the rules. This side counts the steps that it has passed, and carries the end of each to the next call.
	// An end that it does not know is left out, and the node then stops the flow.
	turn       sync.Mutex // held by the running step
	progress   lease.Progress
	unstored   *storedArguments // for the first begin
	unanswered wire.Body        // a begin that the node may have recorded
	cause      string           // why the last step has no outcome

	mu      sync.Mutex
	failed  *Error // of the last step that failed or was refused
	stop    error  // why this attempt cannot go on; each further step returns it
	blocked bool   // the same code would stop here again
	dropped bool   // the claim needs no further call
	closed  bool   // the function has ended
}

// Address returns the tenant, the operation and the key.
func (r *FlowRun) Address() Address { return r.run().Address() }

// Token returns the fencing token, which increases with each attempt.
func (r *FlowRun) Token() uint64 { return r.run().Token() }

// Attempt returns the number of this attempt, from 1.
func (r *FlowRun) Attempt() int { return r.run().Attempt() }

// Revision returns the revision of the claim. For a plain key, ok is false.
func (r *FlowRun) Revision() (revision int64, ok bool) { return r.run().Revision() }

// Started returns when the flow was first granted. With it, new code can give an old flow its old steps.
func (r *FlowRun) Started() time.Time { return timeOf(r.held.Grant().Reply.Flow.StartedMS) }

// Caller returns the caller of the request whose key the flow has taken, or "".
func (r *FlowRun) Caller() string { return r.caller }

func (r *FlowRun) run() *Run { return (*Run)(r.held) }

func unfinished(why string, cause error) *Error {
	return &Error{Reply: "in_flight", Detail: "the flow is unfinished: " + why, Cause: cause}
}

// halt stops the attempt, also if the function ignores the error. It returns the first reason.
func (r *FlowRun) halt(err error) error { return r.stopWith(err, false) }

// block is halt for a mistake in the code.
func (r *FlowRun) block(err error) error { return r.stopWith(err, true) }

// drop is halt for a claim that is over.
func (r *FlowRun) drop(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop, r.dropped = err, true
	return err
}

func (r *FlowRun) stopWith(err error, blocked bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stop == nil {
		r.stop, r.blocked = err, blocked
	}
	return r.stop
}

func (r *FlowRun) stopped() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stop
}

// refused stops the attempt after an error of the verb step.
func (r *FlowRun) refused(err error) error {
	refusal := exported(r.execution.address, err)
	switch {
	case wire.IsUnfinished(err):
		return r.drop(r.unfinishedBy(err, nil))
	case wire.Is(err, "invalid", "too_large"):
		return r.block(refusal)
	}
	return r.halt(unfinished("a step could not begin", refusal))
}

// reach lets a test crash the attempt here.
func (r *FlowRun) reach(place string) error {
	if r.plan != nil && r.plan.Crashes(place) {
		return r.drop(unfinished("it has crashed "+place, crash.Err))
	}
	return nil
}

// noteFailure keeps the error of a step, past which the function may go only on purpose.
func (r *FlowRun) noteFailure(e *Error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.matched, r.failed = new(atomic.Bool), e
	return e
}

// refuseIgnored blocks a flow that goes on past an ignored error. It would end without that step, and every retry too (F8).
func (r *FlowRun) refuseIgnored() {
	r.mu.Lock()
	failed := r.failed
	r.mu.Unlock()
	if failed != nil && !failed.matched.Load() {
		r.block(invalid("the flow ignores an error: return it, or match it with errors.Is to go on: "+failed.Detail, nil))
	}
}

// takeTurn returns nil if a step may begin. The caller must then unlock r.turn.
func (r *FlowRun) takeTurn(name string) error {
	r.refuseIgnored()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.closed:
		return invalid(fmt.Sprintf("the step %s began after its flow had returned", name), nil)
	case r.stop == nil && !r.turn.TryLock():
		r.stop, r.blocked = invalid(fmt.Sprintf("the step %s began while another was running", name), nil), true
	}
	return r.stop
}

// close lets no further step begin, and waits for one that another goroutine is running.
func (r *FlowRun) close() {
	r.mu.Lock()
	wasClosed := r.closed
	r.closed = true
	r.mu.Unlock()
	if !wasClosed && !r.turn.TryLock() {
		r.halt(unfinished("it returned while a step was running", nil)) // It has not seen how that step ends; the next attempt will.
		r.turn.Lock()
	}
}

// succeed ends the attempt of a function that returned a result.
func (r *FlowRun) succeed(success completion) error {
	r.close()
	r.refuseIgnored()
	return r.complete(success, false, nil)
}

// fail ends the attempt of a function that returned err, and returns the error for the caller.
func (r *FlowRun) fail(err error) error {
	r.close()
	if refusal := ending.Find[*Error](err); refusal != nil && refusal.refusedIn == r {
		return r.complete(completion{outcome: OutcomeRejected, result: refusal.Result}, true, refusal.Cause)
	}
	if rejection := ending.Find[*ending.Rejection](err); rejection != nil {
		return r.complete(newCompletion(OutcomeRejected, rejection.Result), false, err)
	}
	if !errors.As(err, new(*Error)) && ending.Matches(err, r.execution.rejected) {
		return r.complete(newCompletion(OutcomeRejected, describeRefusal(err, maxRefusalText)), false, err)
	}
	return r.release(err)
}

func (r *FlowRun) complete(c completion, ofStep bool, cause error) error {
	if r.stopped() != nil || r.reach("before the flow is recorded as ended") != nil {
		return r.release(nil)
	}
	e := r.execution
	body := c.body(r.held.Context(), e.client, e.address, e.retention).Add(wire.Body{"of_step": wire.Optional(ofStep)})
	switch err := r.held.CompleteFlow(r.progress, body); {
	case wire.IsUnfinished(err):
		return r.unfinishedBy(err, cause)
	case wire.Is(err, "fenced"):
		return unfinished("another attempt has taken it over", cause)
	case err != nil:
		return e.unrecorded(c, err)
	case c.outcome == OutcomeRejected:
		return &Error{Reply: "rejected", Outcome: OutcomeRejected, Result: c.result, Cause: cause}
	}
	return nil
}

// release ends an attempt that has stopped, or else has failed with own.
func (r *FlowRun) release(own error) error {
	r.mu.Lock()
	stop, blocked, dropped := r.stop, r.blocked, r.dropped
	r.mu.Unlock()
	if dropped {
		r.held.Drop()
		return stop
	}

	cause, reason := cmp.Or(stop, own), r.reasonFor(stop, own)
	var err error
	if r.unanswered != nil {
		err = r.held.TakeBack(r.progress, r.unanswered)
	} else {
		err = r.held.ReleaseFlow(r.progress, reason, blocked)
	}

	switch {
	case errors.Is(stop, ErrMismatch):
		return stop
	case wire.IsUnfinished(err):
		return r.unfinishedBy(err, cause)
	case err != nil:
		return unfinished(fmt.Sprintf("%s; then: %v", reason, err), cause)
	case stop != nil, errors.Is(own, ErrTryAgain):
		return cause
	case ending.Find[*ending.NothingHappened](own) != nil, errors.As(own, new(*Error)): // That of another call must not pass for ours.
		return &Error{Reply: "try_again", Cause: own}
	}
	return own
}

// reasonFor returns what operators see of a failure. It has no text of the application's errors, which may hold secrets.
func (r *FlowRun) reasonFor(stop, own error) string {
	if e, ok := errors.AsType[*Error](stop); ok {
		return e.Detail
	}
	if nothing := ending.Find[*ending.NothingHappened](own); nothing != nil {
		return nothing.Error()
	}
	if own == errPanicked {
		return cmp.Or(r.cause, own.Error())
	}
	return cmp.Or(r.cause, fmt.Sprintf("the flow returned %T", own))
}

// unfinishedBy converts the node's refusal, and adds what led to it here.
func (r *FlowRun) unfinishedBy(refusal, cause error) error {
	e := exported(r.execution.address, refusal).(*Error)
	e.Cause = cause
	return e
}
