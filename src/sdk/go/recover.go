package hapax

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"time"

	"hapax/internal/doubt"
	"hapax/internal/ending"
	"hapax/internal/exact"
	"hapax/internal/wire"
)

// A Doubt is an attempt that may or may not have had its effect.
type Doubt struct {
	Tenant, Operation, Key string

	Token   uint64
	Attempt int
	Since   time.Time // by the cluster's clock

	// StepKey is the key that the work got for its provider: see [Run.StepKey].
	StepKey string
	// Step names the step of a flow that is in doubt. It is empty if the doubt is about the whole flow.
	Step string

	// Revision is that of the attempt, or nil for a plain key.
	Revision *int64
	// Checkpoint is the attempt's last checkpoint, or nil. Reconcile does not get it.
	Checkpoint json.RawMessage
	// Only Reconcile gets these.
	Label, Value, ReleaseReason string
}

// Counts says what [Reconcile] did with the keys in doubt.
type Counts struct {
	Completed int // resolved with a result or a refusal
	Released  int // nothing had happened
	Unknown   int // the lookup did not know
	NotDue    int // not yet in doubt for long enough
	Changed   int // resolved by another caller meanwhile
	Failed    int // the lookup or the call failed; the log says why

	// ReleasedKeys are those that Released counts. Their work has not happened, and nothing starts it again by itself.
	ReleasedKeys []Doubt
}

// Reconcile does what [Recover] does for every key of an operation that is in doubt, in the tenant and those below it.
// One key's failure does not stop it. If the listing fails, it returns the counts so far with the error.
// Of the options, [Tenant] and [Retention] apply. For the keys of a middleware, use [hapax/hapaxhttp.Reconcile].
func Reconcile[T any](
	ctx context.Context, c *Client, operation string, after time.Duration,
	lookup func(context.Context, Doubt) (*T, error), opts ...Option,
) (Counts, error) {
	o, err := newOptions(opts)
	if err != nil {
		return Counts{}, err
	}
	if lookup == nil {
		return Counts{}, invalid("the lookup is nil", nil)
	}
	if err := exact.CheckType(reflect.TypeFor[T]()); err != nil {
		return Counts{}, invalid("the result cannot be stored", err)
	}
	resolver := c.resolver(after, untyped(lookup), o.retention)
	counts, err := resolver.Reconcile(ctx, cmp.Or(o.tenant, c.wire().Tenant()), operation, func(d doubt.Doubt) Doubt { return Doubt(d) })
	return Counts(counts), exported(wire.Address{}, err)
}

// An untypedLookup returns nil if the application does not know the outcome.
type untypedLookup func(context.Context, Doubt) (*completion, error)

func untyped[T any](lookup func(context.Context, Doubt) (*T, error)) untypedLookup {
	if lookup == nil {
		return nil
	}
	return func(ctx context.Context, d Doubt) (*completion, error) {
		value, err := lookup(ctx, d)
		if rejection := ending.Find[*ending.Rejection](err); rejection != nil {
			found := newCompletion(OutcomeRejected, rejection.Result)
			return &found, found.err
		}
		if err != nil || value == nil {
			return nil, err
		}
		if response, ok := any(*value).(*http.Response); ok && response != nil && response.StatusCode/100 != 2 {
			return nil, nil
		}
		found := newCompletion(OutcomeSuccess, *value)
		if found.err != nil { // Stored without it, no caller would ever get the result.
			return nil, found.err
		}
		if _, isVoid := any(*value).(struct{}); !isVoid && (isEmpty(found.result) || isZeroStruct(*value)) {
			return nil, nil
		}
		return &found, nil
	}
}

// isEmpty reports whether r is what a search returns that has found nothing.
func isEmpty(r *Result) bool {
	return r != nil && (len(r.Data) == 0 || r.JSON && slices.Contains([]string{"null", "false", `""`, "[]", "{}"}, string(r.Data)))
}

// isZeroStruct reports whether value is what a query leaves in its target if no row matches.
func isZeroStruct(value any) bool {
	v := reflect.Indirect(reflect.ValueOf(value))
	return v.Kind() == reflect.Struct && v.IsZero()
}

func (c *Client) resolver(after time.Duration, lookup untypedLookup, retention time.Duration) doubt.Resolver {
	verdict := func(ctx context.Context, d doubt.Doubt) (wire.Body, error) {
		found, err := lookup(ctx, Doubt(d))
		if found == nil {
			return nil, err
		}
		address := wire.Address{Tenant: d.Tenant, Operation: d.Operation, Key: d.Key}
		return found.body(ctx, c, address, retention).Add(wire.Body{"verdict": "complete"}), nil
	}
	return doubt.Resolver{Client: c.wire(), After: after, Timeout: c.wire().Timeout(), Verb: "resolve", Lookup: verdict}
}
