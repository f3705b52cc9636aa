// Package doubt resolves keys in doubt with what the application finds out.
package doubt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"time"

	"hapax/internal/ending"
	"hapax/internal/wire"
)

// Doubt converts to hapax.Doubt.
type Doubt struct {
	Tenant, Operation, Key      string
	Token                       uint64
	Attempt                     int
	Since                       time.Time
	StepKey, Step               string
	Revision                    *int64
	Checkpoint                  json.RawMessage
	Label, Value, ReleaseReason string
}

// Of returns the doubt of the reply in_doubt, or of a row.
func Of(a wire.Address, r *wire.Reply) Doubt {
	revision := r.Revision
	if r.Revisions != nil {
		revision = &r.Revisions.Last
	}
	return Doubt{
		Tenant: a.Tenant, Operation: a.Operation, Key: a.Key, Revision: revision,
		StepKey: r.StepKey, Step: r.Unfinished.Step,
		Token: r.Token, Attempt: r.Attempt, Since: time.UnixMilli(r.SinceMS), Checkpoint: r.LastCheckpoint(),
		Label: r.Label, Value: r.Value, ReleaseReason: r.ReleaseReason,
	}
}

// Counts converts to hapax.Counts, if D is hapax.Doubt.
type Counts[D any] struct {
	Completed, Released, Unknown, NotDue, Changed, Failed int

	ReleasedKeys []D
}

// Resolver asks the application about doubts, and sends its verdicts.
type Resolver struct {
	Client  *wire.Client
	After   time.Duration
	Timeout time.Duration
	// Verb stores an outcome: "resolve" or "http/resolve".
	Verb string
	// Lookup returns the members of Verb, or nil if it does not know.
	Lookup func(context.Context, Doubt) (wire.Body, error)
}

type status int

const (
	completed status = iota
	released
	unknown
	notDue
	changed
	lookupFailed
	resolveFailed
)

// Recover handles the reply in_doubt. It reports whether a verdict was sent, after which the caller must claim again.
func (r Resolver) Recover(ctx context.Context, address wire.Address, reply *wire.Reply) bool {
	s := r.resolve(ctx, address, reply, reply.Witness.TimeMS, "recover")
	return s != unknown && s != notDue && s != lookupFailed
}

// Reconcile handles every doubt of an operation, and passes the released ones through export. It fails only if the listing does.
func (r Resolver) Reconcile[D any](ctx context.Context, tenant, operation string, export func(Doubt) D) (Counts[D], error) {
	// An empty operation would list the doubts of all operations.
	if err := errors.Join(wire.CheckOperation(operation), wire.CheckDuration("after", r.After)); err != nil {
		return Counts[D]{}, wire.NewError("invalid", err.Error())
	}
	seen := map[status]int{}
	var releasedKeys []D
	err := r.Client.Records(ctx, tenant, operation, "in_doubt", func(row *wire.Reply) error {
		if row.Flow != nil && row.Flow.Form == "steps" { // A verdict on a flow names its step.
			seen[unknown]++
			return nil
		}
		s := r.resolve(ctx, row.Address(), row, row.TimeMS, "reconcile")
		seen[s]++
		if s == released {
			releasedKeys = append(releasedKeys, export(Of(row.Address(), row)))
		}
		return nil
	})
	return Counts[D]{
		Completed: seen[completed], Released: seen[released], Unknown: seen[unknown], NotDue: seen[notDue],
		Changed: seen[changed], Failed: seen[lookupFailed] + seen[resolveFailed], ReleasedKeys: releasedKeys,
	}, err
}

func (r Resolver) resolve(ctx context.Context, address wire.Address, reply *wire.Reply, logTimeMS int64, reason string) status {
	if logTimeMS == 0 || wire.Millis(logTimeMS-reply.SinceMS) < r.After {
		return notDue
	}
	log := r.Client.Log(address).With("by", reason)
	verb, result := r.Verb, completed
	body, nothingHappened, err := r.ask(ctx, Of(address, reply))
	switch {
	case nothingHappened:
		// A doubt whose time has moved on during the lookup stands for a run that the lookup may not have seen.
		verb, result, body = "resolve", released, wire.Body{"verdict": "release", "since_ms": reply.SinceMS}
	case err != nil:
		log.ErrorContext(ctx, "hapax: the lookup failed, and the key stays in doubt", "error", err)
		return lookupFailed
	case body == nil:
		return unknown
	}
	body.Add(wire.Body{"token": strconv.FormatUint(reply.Token, 10), "reason": reason})
	_, err = r.Client.Store(ctx, verb, address, body, r.Timeout)

	switch {
	case wire.Is(err, "not_in_doubt", "changed", "conflict", "fenced"):
		return changed
	case err != nil:
		log.ErrorContext(ctx, "hapax: the verdict is not recorded", "error", err)
		return resolveFailed
	}
	log.InfoContext(ctx, "hapax: a key in doubt is resolved", "released", nothingHappened)
	return result
}

func (r Resolver) ask(ctx context.Context, d Doubt) (body wire.Body, nothingHappened bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	body, err = r.Lookup(ctx, d)
	return body, ending.Find[*ending.NothingHappened](err) != nil, err
}
