package hapax

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"hapax/internal/wire"
)

const defaultWait = 30 * time.Second

// An Option configures [Execute], a [Flow] or one of its steps. All options are checked before the claim or the step.
type Option func(*options)

type options struct {
	claim        ClaimParams
	tenant       string
	hasFirstSent bool
	manualMark   bool
	retention    time.Duration
	rejected     func(error) bool
	retryable    func(error) bool
	lookup       untypedLookup
	lookupType   reflect.Type
	recoverAfter time.Duration
	isStepLookup bool // the lookup is that of Lookup, not of Recover
	repeatWithin *time.Duration
}

func newOptions(opts []Option) (*options, error) {
	o, err := applyOptions(options{claim: ClaimParams{Wait: defaultWait}}, opts)
	if err == nil && o.isStepLookup {
		return nil, invalid("Lookup is for a step of a flow: use Recover", nil)
	}
	return o, err
}

func applyOptions(defaults options, opts []Option) (*options, error) {
	o := &defaults
	for _, apply := range opts {
		apply(o)
	}
	err := errors.Join(wire.CheckDuration("Retention", o.retention), wire.CheckDuration("the time of Recover or Lookup", o.recoverAfter))
	if o.repeatWithin != nil && *o.repeatWithin < time.Millisecond {
		err = errors.Join(err, fmt.Errorf("RepeatWithin is %v, but must be at least 1ms", *o.repeatWithin))
	}
	if o.hasFirstSent && o.claim.FirstSent.IsZero() {
		err = errors.Join(err, errors.New("FirstSent is the zero time"))
	}
	if err != nil {
		return nil, invalid("options", err)
	}
	return o, nil
}

// Tenant sets the owner of the key, instead of the client's tenant.
func Tenant(tenant string) Option { return func(o *options) { o.tenant = tenant } }

// Wait sets how long to wait while another caller runs the work. The default is 30 seconds.
func Wait(d time.Duration) Option { return func(o *options) { o.claim.Wait = d } }

// Lease sets how long a dead worker holds the key. The default is the policy's.
func Lease(d time.Duration) Option { return func(o *options) { o.claim.Lease = d } }

// Retention sets how long the result is replayed. The default is the policy's.
func Retention(d time.Duration) Option { return func(o *options) { o.retention = d } }

// ManualMark leaves the mark to [Run.Mark]. After a failure before it, the next caller runs the work.
func ManualMark() Option { return func(o *options) { o.manualMark = true } }

// Fields chooses the parts of the request that count, as names with a JSON pointer each.
func Fields(pointers map[string]string) Option { return func(o *options) { o.claim.Fields = pointers } }

// ExactRequest puts the request's types and hidden fields into its fingerprint. They are compared without it too, so no new program
// needs it. One that has it must keep it while its keys are remembered: without it, their retries get [ErrMismatch].
func ExactRequest() Option { return func(o *options) { o.claim.ExactRequest = true } }

// Label describes the claim to operators, in at most 256 bytes.
func Label(label string) Option { return func(o *options) { o.claim.Label = label } }

// Value states the money at stake, such as "12.34EUR".
func Value(value string) Option { return func(o *options) { o.claim.Value = value } }

// FirstSent states when the request was first sent, the same for every retry. One that is older than the cluster's memory gets
// [ErrSpent]. The zero time and a time over a minute in the future are errors.
func FirstSent(t time.Time) Option {
	return func(o *options) { o.claim.FirstSent, o.hasFirstSent = t, true }
}

// FirstSentFromKey takes that time from the key, which must be a UUID of version 7 or a ULID. It excludes [FirstSent] and
// [Revision].
func FirstSentFromKey() Option { return func(o *options) { o.claim.FirstSentFromKey = true } }

// QueuedAt states when a broker took the message that asks for the work. If that is longer ago than the cluster remembers keys, and
// the key has no record, it is in doubt. The zero time states nothing.
func QueuedAt(t time.Time) Option { return func(o *options) { o.claim.QueuedAt = t } }

// Rejected makes the work's errors that match final refusals. The stored result is {"error": type, "message": text}.
// A match inside a joined error does not count.
func Rejected(match func(error) bool) Option { return func(o *options) { o.rejected = match } }

// Retryable names the work's errors that mean that nothing happened. They release the key, and reach the caller unchanged.
// A match inside a joined error does not count. [Rejected] is asked first.
func Retryable(match func(error) bool) Option { return func(o *options) { o.retryable = match } }

// Recover resolves a key that has been in doubt for at least after, by the cluster's clock. Choose a time after which the first
// attempt can no longer take effect. The client needs the role resolver, and the work must return T or *T.
//
// With [Revision], it does so only for a doubt of that revision.
//
// The function finds out what happened. It returns the result, [Reject] or [NothingHappened].
// The key stays in doubt after nil, false, an empty string, slice or map, a zero struct, an *http.Response that is not 2xx,
// any other error or a panic. For work without a result, return &struct{}{}.
func Recover[T any](after time.Duration, lookup func(context.Context, Doubt) (*T, error)) Option {
	return func(o *options) {
		o.recoverAfter, o.lookup, o.lookupType, o.isStepLookup = after, untyped(lookup), reflect.TypeFor[T](), false
	}
}

// RepeatWithin says that the work is one call with the step's key, which the provider takes again without a second effect. After an
// unknown outcome, it runs again for this long from its first begin, and is only then in doubt. Make that shorter than the provider's
// memory, by the longest time that a call can be on its way.
//
// It applies to [FlowRun.Step], and to [Execute], whose work has the key from [Run.StepKey].
func RepeatWithin(window time.Duration) Option { return func(o *options) { o.repeatWithin = &window } }

// Lookup is [Recover] for [FlowRun.Step]: after an unknown outcome, it asks the provider about the step's key. That nothing happened
// counts only once after has passed since the step's last attempt. It needs no role.
func Lookup[T any](after time.Duration, lookup func(ctx context.Context, key string) (*T, error)) Option {
	var ofDoubt func(context.Context, Doubt) (*T, error)
	if lookup != nil {
		ofDoubt = func(ctx context.Context, d Doubt) (*T, error) { return lookup(ctx, d.StepKey) }
	}
	return func(o *options) {
		Recover(after, ofDoubt)(o)
		o.isStepLookup = true
	}
}

// repeatWithinMS returns the member for the node.
func (o *options) repeatWithinMS() any {
	if o.repeatWithin == nil {
		return nil
	}
	return o.repeatWithin.Milliseconds()
}
