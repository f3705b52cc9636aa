package hapax

import (
	"errors"
	"sync/atomic"
	"time"

	"hapax/internal/doubt"
	"hapax/internal/ending"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

// The kinds of [Error] that callers handle differently. Test for them with [errors.Is].
var (
	// ErrRejected means that the work ran, now or earlier, and refused for good. [Error.Result] says why.
	ErrRejected = errors.New("hapax: rejected")
	// ErrUnrecorded means that the work ran here, but the cluster has not confirmed an outcome.
	ErrUnrecorded = errors.New("hapax: the outcome is not recorded")
	// ErrInFlight means that another caller is still running the work, or that a flow is unfinished.
	ErrInFlight = errors.New("hapax: in flight")
	// ErrInDoubt means that the work may have happened. It does not run until [Error.Doubt] is resolved.
	ErrInDoubt = errors.New("hapax: in doubt")
	// ErrLostLease means that the claim is over, and the work must stop.
	ErrLostLease = lease.ErrLost
	// ErrSpent means that the work ran, and its result is gone or unreadable. With the reply "too_old", it may never have run.
	ErrSpent = errors.New("hapax: spent")
	// ErrMismatch means that the key was used for another request.
	ErrMismatch = errors.New("hapax: mismatch")
	// ErrSuperseded means that the entity has moved on from this [Revision]. This call ran nothing: do not retry it.
	ErrSuperseded = errors.New("hapax: superseded")
	// ErrRevisionConflict means that [Error.Current] is not what [Expect] says. This call ran nothing.
	ErrRevisionConflict = errors.New("hapax: revision conflict")
	// ErrTryAgain means that the work returned [NothingHappened], or that a read or a transaction failed without an effect.
	ErrTryAgain = errors.New("hapax: try again")
	// ErrUnavailable means that no node answered in time, or with the field "gap" that the key's record may be lost.
	// From [Execute], it means that this call did not run the work.
	ErrUnavailable = errors.New("hapax: unavailable")
)

var kinds = map[string]error{
	"rejected":    ErrRejected,
	"unrecorded":  ErrUnrecorded,
	"in_flight":   ErrInFlight,
	"in_doubt":    ErrInDoubt,
	"fenced":      ErrLostLease,
	"spent":       ErrSpent,
	"too_old":     ErrSpent,
	"mismatch":    ErrMismatch,
	"try_again":   ErrTryAgain,
	"unavailable": ErrUnavailable,
	"ended":       ErrUnavailable,

	"superseded":        ErrSuperseded,
	"revision_conflict": ErrRevisionConflict,
}

// An Error is a call that did not succeed. Get it with [errors.As].
type Error struct {
	Reply      string        // the stable name, such as "in_doubt", "invalid" or "forbidden"
	Detail     string        // a description for people
	Fields     []string      // the parts that differ in a mismatch, or the member that is invalid
	RetryAfter time.Duration // when to ask again, for ErrInFlight
	Doubt      *Doubt        // for ErrInDoubt
	Blocked    bool          // for ErrInFlight: the flow stands still until its code changes, or an operator decides
	Revision   *int64        // the one that is in flight or in doubt, which need not be the caller's; nil for a plain key
	Current    *int64        // the highest revision that has succeeded, or nil; for ErrSuperseded and ErrRevisionConflict
	Outcome    Outcome       // how the work ended; empty if it did not run, failed, or that is unknown
	Result     *Result       // the result of that outcome, such as the refusal of ErrRejected, or nil

	// Cause is the error that led to this one, such as the work's own. It is deliberately not unwrapped: if work calls Execute
	// for another key, what is true of the inner key must not pass for the state of the outer one.
	Cause error

	refusedIn *FlowRun     // for the refusal of a step
	matched   *atomic.Bool // for the refusal or failure of a step: errors.Is has named its kind
}

func (e *Error) Error() string {
	text := "hapax: " + e.Reply
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	return text
}

// Is reports whether target is the kind of e, such as [ErrInDoubt].
func (e *Error) Is(target error) bool {
	is := target != nil && kinds[e.Reply] == target
	if is && e.matched != nil {
		e.matched.Store(true)
	}
	return is
}

// Reject returns the error with which work refuses for good, as for a declined card. Every caller then gets [ErrRejected]
// with this result. It may be wrapped, but it does not count inside a joined error.
func Reject(result any) error {
	return &ending.Rejection{Result: result}
}

// NothingHappened returns the error with which work vouches that it had no effect, so that the next caller runs it.
// Operators see the reason. It may be wrapped, but it does not count inside a joined error.
func NothingHappened(reason string) error {
	return &ending.NothingHappened{Reason: reason}
}

func invalid(what string, cause error) error {
	return &Error{Reply: "invalid", Detail: what, Cause: cause}
}

// exported converts the error of a call about this address.
func exported(address wire.Address, err error) error {
	var refusal *wire.Error
	if !errors.As(err, &refusal) {
		return err
	}
	e := &Error{
		Reply: refusal.Name, Detail: refusal.Description(), Fields: refusal.Fields,
		Outcome: Outcome(refusal.Outcome), RetryAfter: wire.Millis(refusal.RetryAfterMS),
		Revision: refusal.Revision, Current: refusal.Current, Blocked: refusal.Unfinished.Blocked,
	}
	if refusal.Field != "" {
		e.Fields = []string{refusal.Field}
	}
	if e.Is(ErrInDoubt) {
		d := Doubt(doubt.Of(address, refusal.Reply))
		e.Doubt = &d
	}
	return e
}
