package hapax

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"hapax/internal/ending"
	"hapax/internal/wire"
)

const maxStepRefusalText = 4 << 10 // All results of a flow share one limit.

// The kinds of steps.
const (
	kindStep        = "step"
	kindRead        = "read"
	kindTransaction = "transaction"
)

// Step calls work with a key for its provider, or returns what it returned before. The key is the same for every attempt.
//
// The work ends as that of [Execute] does: with a result, [Reject], [NothingHappened], or an unknown outcome. After that, the step is
// in doubt, unless it has [RepeatWithin] or [Lookup]. It also takes [Rejected] and [Retryable].
//
// If ctx is done before the work begins, the attempt stops without a doubt. The work gets ctx, which a lost lease cancels too.
func (r *FlowRun) Step[T any](
	ctx context.Context, name string, work func(ctx context.Context, key string) (T, error), opts ...Option,
) (T, error) {
	s := step{name: name, kind: kindStep, isComplete: work != nil}
	return r.pass[T](ctx, s, opts, func(ctx context.Context, o *options, key string) (*wire.End, error) {
		value, err := work(ctx, key)
		return r.execution.endOf(ctx, o, value, err), err
	})
}

// Read calls work, which has no effect, and gives later attempts the same value: a price, the time, a random id. It runs again until
// a later step has begun. If it fails, the error is [ErrTryAgain].
func (r *FlowRun) Read[T any](ctx context.Context, name string, work func(context.Context) (T, error)) (T, error) {
	s := step{name: name, kind: kindRead, isComplete: work != nil}
	return r.pass[T](ctx, s, nil, func(ctx context.Context, o *options, _ string) (*wire.End, error) {
		value, err := work(ctx)
		return r.execution.endOrNothing(ctx, o, value, err), err
	})
}

// A step is what a flow has asked for.
type step struct {
	name, kind string
	isComplete bool // none of its arguments is nil
	*options
}

// stepWork runs a step. The end is nil if the outcome is unknown, and the error is the cause of any end but a success.
type stepWork func(ctx context.Context, o *options, key string) (*wire.End, error)

func (s *step) check(result reflect.Type, opts []Option) (err error) {
	if !s.isComplete {
		return invalid(fmt.Sprintf("the work or the database of the step %s is nil", s.name), nil)
	}
	if s.options, err = applyOptions(options{}, opts); err != nil {
		return err
	}

	rest, takes := *s.options, "Rejected"
	rest.rejected = nil
	if s.kind == kindStep {
		rest.retryable, rest.repeatWithin, takes = nil, nil, "Rejected, Retryable, RepeatWithin and Lookup"
		if rest.isStepLookup {
			rest.lookup, rest.lookupType, rest.recoverAfter, rest.isStepLookup = nil, nil, 0, false
		}
	}
	if !reflect.ValueOf(rest).IsZero() {
		return invalid(fmt.Sprintf("the %s %s takes no option but %s", s.kind, s.name, takes), nil)
	}
	return checkResultType(result, s.options)
}

// pass takes the flow through one step.
func (r *FlowRun) pass[T any](ctx context.Context, s step, opts []Option, work stepWork) (value T, err error) {
	if err := r.takeTurn(s.name); err != nil {
		return value, err
	}
	defer r.turn.Unlock()
	if err := s.check(reflect.TypeFor[T](), opts); err != nil {
		return value, r.block(err)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.held.Context(), func() { cancel(ErrLostLease) })()
	result, err := r.resultOf(ctx, s, work)
	if err != nil {
		return value, err
	}

	// The attempt that ran the step reads the stored form too, so all attempts go on alike.
	if err := result.Decode(&value); err != nil {
		var zero T
		return zero, r.block(invalid(fmt.Sprintf("the result of the step %s does not fit %v", s.name, reflect.TypeFor[T]()), err))
	}
	return value, nil
}

// resultOf does what the node says about a step, and returns the result of its success.
func (r *FlowRun) resultOf(ctx context.Context, s step, work stepWork) (*Result, error) {
	reply, err := r.begin(ctx, s, "")
	if err == nil && reply.Action == "look_up" {
		found, answer := r.lookUp(ctx, s, reply.StepKey)
		if found != nil {
			r.progress.Position++
			return r.ended(s, found, nil)
		}
		reply, err = r.begin(ctx, s, answer)
	}
	if err != nil {
		return nil, err
	}

	r.progress.Position++
	switch reply.Action {
	case "run":
		return r.runStep(ctx, s, reply.StepKey, work)
	case "replay":
		return r.outcome(s, reply, nil)
	case "fail":
		return nil, r.nothingHappened(s, reply.Reason, nil)
	}
	return nil, r.block(invalid(fmt.Sprintf("the node answered the step %s with %q", s.name, reply.Action), nil))
}

// begin asks the node about a step. No step runs before that is confirmed (F1).
func (r *FlowRun) begin(ctx context.Context, s step, lookedUp string) (*wire.Reply, error) {
	if r.worker != nil && r.worker.Err() != nil {
		return nil, r.halt(unfinished("its worker has stopped", nil))
	}
	if ctx.Err() != nil {
		return nil, r.halt(unfinished(fmt.Sprintf("the context of the step %s was done before it", s.name), context.Cause(ctx)))
	}
	if err := r.reach("before " + s.name + " is recorded as begun"); err != nil {
		return nil, err
	}

	begin := wire.Body{
		"name": s.name, "kind": s.kind, "repeat_within_ms": s.repeatWithinMS(),
		"looked_up": wire.Optional(lookedUp), "arguments": wire.Optional(r.unstored),
	}
	if s.lookup != nil {
		begin["lookup_after_ms"] = s.recoverAfter.Milliseconds()
		if r.plan != nil { // No call is on its way after a test's crash.
			begin["lookup_after_ms"] = 0
		}
	}
	members := wire.Body{"begin": begin}
	reply, err := r.held.Step(r.progress, members)
	if wire.Is(err, "unavailable") {
		r.unanswered = members
	}
	if err != nil {
		return nil, r.refused(err)
	}
	r.progress.Ended, r.unstored, r.cause = nil, nil, ""
	return reply, nil
}

func (r *FlowRun) runStep(ctx context.Context, s step, key string, work stepWork) (*Result, error) {
	if !r.held.MayAct() || ctx.Err() != nil {
		r.progress.Ended = wire.NothingHappened("its attempt stopped before it")
		return nil, r.halt(unfinished(fmt.Sprintf("its lease or its context ended before the step %s", s.name), context.Cause(ctx)))
	}
	r.noteStep(s, nil)
	if err := r.reach("before " + s.name); err != nil {
		return nil, err
	}

	r.cause = fmt.Sprintf("the step %s panicked or ended its goroutine", s.name)
	end, cause := work(ctx, s.options, key)
	if end != nil {
		r.cause = ""
		return r.ended(s, end, cause)
	}

	r.cause = fmt.Sprintf("the step %s returned %T", s.name, cause)
	if stop := r.stopped(); stop != nil {
		return nil, stop
	}
	if errors.As(cause, new(*Error)) { // The error of another call must not pass for that of this step.
		return nil, &Error{Reply: "unrecorded", Detail: fmt.Sprintf("the step %s failed", s.name), Cause: cause}
	}
	return nil, cause
}

// lookUp returns the end that the lookup has found, or else its answer for the node.
func (r *FlowRun) lookUp(ctx context.Context, s step, key string) (found *wire.End, answer string) {
	switch c, err := s.lookup(ctx, Doubt{StepKey: key}); {
	case err == nil && c != nil:
		return wire.NewEnd(string(c.outcome), c.result.Data, c.result.JSON), ""
	case ending.Find[*ending.NothingHappened](err) != nil:
		return nil, "nothing"
	case err != nil:
		r.execution.log().ErrorContext(ctx, "hapax: the lookup of a step failed", "step", s.name, "error", err)
	}
	return nil, "unknown"
}

// ended keeps the end of a step for the next call, and returns what it means for the function.
func (r *FlowRun) ended(s step, end *wire.End, cause error) (*Result, error) {
	r.progress.Ended = end
	r.noteStep(s, end)
	if err := r.reach("after " + s.name); err != nil {
		return nil, err
	}

	if end.NothingHappened != "" {
		return nil, r.nothingHappened(s, end.NothingHappened, cause)
	}
	stored, err := end.Replayed()
	if err != nil || end.ResultOmitted != nil {
		return nil, r.halt(unfinished(fmt.Sprintf("the result of the step %s cannot be stored", s.name), err))
	}
	return r.outcome(s, stored, cause)
}

func (r *FlowRun) outcome(s step, stored *wire.Reply, cause error) (*Result, error) {
	result := resultOf(stored)
	if result == nil || stored.ResultEncoding == "utf-8" && len(result.Data) == 0 { // A verdict need not have a result.
		result = &Result{Data: []byte("null"), JSON: true}
	}
	if Outcome(stored.Outcome) == OutcomeSuccess {
		return result, nil
	}
	detail := fmt.Sprintf("the step %s was refused", s.name)
	refusal := &Error{Reply: "rejected", Detail: detail, Outcome: OutcomeRejected, Result: result, Cause: cause, refusedIn: r}
	return nil, r.noteFailure(refusal)
}

func (r *FlowRun) nothingHappened(s step, reason string, cause error) error {
	r.cause = fmt.Sprintf("the step %s has failed: %s", s.name, reason)
	return r.noteFailure(&Error{Reply: "try_again", Detail: r.cause, Cause: cause})
}

func (r *FlowRun) noteStep(s step, end *wire.End) {
	if r.plan != nil && s.kind != kindRead {
		r.plan.NoteStep(s.name, end)
	}
}

// endOf returns the end of a step whose work returned this, or nil if its outcome is unknown.
func (e execution) endOf[T any](ctx context.Context, o *options, value T, err error) *wire.End {
	var c completion
	rejection, nothing := ending.Find[*ending.Rejection](err), ending.Find[*ending.NothingHappened](err)
	switch {
	case err == nil:
		c = newCompletion(OutcomeSuccess, value)
	case rejection != nil:
		c = newCompletion(OutcomeRejected, rejection.Result)
	case nothing != nil:
		return wire.NothingHappened(nothing.Reason)
	case ending.Matches(err, o.rejected):
		c = newCompletion(OutcomeRejected, describeRefusal(err, maxStepRefusalText))
	case ending.Matches(err, o.retryable):
		return wire.NothingHappened(fmt.Sprintf("it returned %T, which is retryable", err))
	default:
		return nil
	}

	if c.err != nil {
		e.log().ErrorContext(ctx, "hapax: the result of a step cannot be stored", "error", c.err)
		return wire.NewEnd(string(c.outcome), nil, true).WithoutResult()
	}
	return wire.NewEnd(string(c.outcome), c.result.Data, c.result.JSON)
}

// endOrNothing is endOf for work whose failure has no effect.
func (e execution) endOrNothing[T any](ctx context.Context, o *options, value T, err error) *wire.End {
	if end := e.endOf(ctx, o, value, err); end != nil {
		return end
	}
	return wire.NothingHappened(fmt.Sprintf("it returned %T", err)) // Not its text, which may hold secrets.
}
