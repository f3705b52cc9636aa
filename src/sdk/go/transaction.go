package hapax

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"hapax/internal/lease"
	"hapax/internal/rows"
	"hapax/internal/wire"
)

// A Database opens transactions of the type Tx. Get one from [hapax/hapaxsql] or hapax/hapaxpgx.
// It needs the table that the command "hapax sql" prints.
type Database[Tx any] rows.Database

// Transaction calls work within a transaction that commits once, or returns what it returned before. It is never in doubt.
//
// The work must have no effect outside tx, and must not commit or roll back. It runs again after a deadlock or a serialization
// failure. After [Reject], or an error that [Rejected] matches, it is rolled back and the refusal is committed.
// After any other error it is rolled back, and the error is [ErrTryAgain].
func (r *FlowRun) Transaction[Tx, T any](
	ctx context.Context, name string, db *Database[Tx], work func(context.Context, Tx) (T, error), opts ...Option,
) (T, error) {
	s := step{name: name, kind: kindTransaction, isComplete: db != nil && work != nil}
	return r.pass[T](ctx, s, opts, func(ctx context.Context, o *options, key string) (*wire.End, error) {
		transaction := r.execution.newTransaction(r.held, key, o, db, work)
		transaction.BeforeCommit = func() error { return r.reach("before the commit of " + name) }
		end, err := transaction.Run(ctx)
		if unusable := unusableRow(end, err); unusable != nil {
			return nil, r.block(unusable)
		}
		return end, err
	})
}

// ExecuteTransaction is [Execute] for work that is one transaction, as in [FlowRun.Transaction]. It leaves no doubt: after
// [ErrTryAgain], [ErrInFlight] or a crash, call it again. No worker does that.
//
// It takes the options of Execute, except [ManualMark], [Retryable] and [RepeatWithin].
func ExecuteTransaction[Tx, T any](
	ctx context.Context, c *Client, operation, key string, request any,
	db *Database[Tx], work func(context.Context, *Run, Tx) (T, error), opts ...Option,
) (Executed[T], error) {
	o, err := newOptions(opts)
	switch {
	case err != nil:
		return Executed[T]{}, err
	case work == nil || db == nil:
		return Executed[T]{}, invalid("the work or the database is nil", nil)
	case o.manualMark || o.retryable != nil || o.repeatWithin != nil:
		return Executed[T]{}, invalid("a transaction takes no ManualMark, Retryable or RepeatWithin: it runs again after any failure", nil)
	}
	if err := checkResultType(reflect.TypeFor[T](), o); err != nil {
		return Executed[T]{}, err
	}
	o.claim.Request, o.manualMark = request, true // Its grant begins its step.
	e := execution{options: o, client: c, address: c.address(Address{o.tenant, operation, key})}
	held, stored, err := e.acquire(ctx, wire.Body{"transaction": true})
	if err != nil {
		return Executed[T]{}, exported(e.address, err)
	}
	if held == nil {
		return replay[T](stored)
	}

	defer held.Fail("the work panicked or ended its goroutine") // It has no effect once the claim has ended.
	workCtx, cancel := context.WithCancel(held.Context())
	defer cancel()
	run := (*Run)(held)
	withRun := func(ctx context.Context, tx Tx) (T, error) { return work(ctx, run, tx) }
	transaction := e.newTransaction(held, run.StepKey(), o, db, withRun)
	end, cause := transaction.Run(workCtx)
	if end == nil || end.NothingHappened != "" {
		return Executed[T]{}, releaseTransaction(held, end, cause)
	}
	done, err := e.completeTransaction[T](held, end, cause)
	done.Replayed = done.Replayed && !transaction.HasWorked()
	return done, err
}

// Prune deletes the rows of transactions that no attempt can need any more, and returns their number. Call it daily.
func (c *Client) Prune[Tx any](ctx context.Context, db *Database[Tx]) (deleted int, err error) {
	if db == nil {
		return 0, invalid("the database is nil", nil)
	}
	deleted, err = rows.Prune(ctx, c.wire(), (*rows.Database)(db))
	return deleted, exported(wire.Address{}, err)
}

func (e execution) newTransaction[Tx, T any](
	held *lease.Lease, key string, o *options, db *Database[Tx], work func(context.Context, Tx) (T, error),
) *rows.Transaction {
	untyped := func(ctx context.Context, handle any) (*wire.End, error) {
		value, err := work(ctx, handle.(Tx))
		return e.endOrNothing(ctx, o, value, err), err
	}
	classify := func(err error) *wire.End { return e.endOrNothing(held.Context(), o, 0, err) }
	return &rows.Transaction{Database: (*rows.Database)(db), Grant: held.Grant(), StepKey: key, Work: untyped, Classify: classify}
}

// unusableRow returns the error for a transaction that no retry can help, or nil.
func unusableRow(end *wire.End, err error) error {
	switch {
	case end == nil && errors.Is(err, rows.ErrMismatch):
		return &Error{Reply: "mismatch", Detail: "a transaction cannot run: " + err.Error()}
	case end == nil && errors.Is(err, rows.ErrBroken):
		return invalid("a transaction cannot run: "+err.Error(), nil)
	}
	return nil
}

// releaseTransaction ends the claim of a transaction without an outcome, and returns the error for the caller.
func releaseTransaction(held *lease.Lease, end *wire.End, cause error) error {
	switch unusable := unusableRow(end, cause); {
	case end != nil:
		if err := held.Release(end.NothingHappened); err != nil { // Another attempt may have taken the key over, and committed.
			return &Error{Reply: "in_flight", Detail: fmt.Sprintf("%s; then: %v", end.NothingHappened, err), Cause: cause}
		}
		return &Error{Reply: "try_again", Detail: end.NothingHappened, Cause: cause}
	case errors.Is(unusable, ErrMismatch):
		held.Release(cause.Error())
		return unusable
	case unusable != nil:
		held.Fail(cause.Error())
		return unusable
	}
	held.Fail(fmt.Sprintf("its database returned %T", cause))
	return &Error{Reply: "in_flight", Detail: "the transaction may have committed, and a retry finds out", Cause: cause}
}

// completeTransaction records the outcome that the row has.
func (e execution) completeTransaction[T any](held *lease.Lease, end *wire.End, cause error) (Executed[T], error) {
	stored, err := end.Replayed()
	if err != nil {
		held.Fail("its row cannot be read")
		return Executed[T]{}, invalid("the row of the transaction cannot be read", err)
	}
	_, err = held.Complete("complete", end.Members().Add(wire.Body{"retention_ms": wire.Optional(e.retention.Milliseconds())}))
	if wire.Is(err, "unavailable", "fenced") { // The row has it, so no other attempt can end otherwise.
		err = nil
	}

	c := completion{outcome: Outcome(end.Outcome), result: resultOf(stored)}
	done, refusal := replay[T](stored)
	switch {
	case err != nil:
		return done, e.unrecorded(c, err)
	case c.outcome == OutcomeRejected:
		return done, &Error{Reply: "rejected", Outcome: c.outcome, Result: c.result, Cause: cause}
	}
	return done, refusal
}
