package hapax

import (
	"context"

	"hapax/internal/exact"
	"hapax/internal/lease"
)

// A Run is the work's hold on its claim. It is safe for concurrent use.
type Run lease.Lease

// Address returns the tenant, the operation and the key.
func (r *Run) Address() Address { return Address(r.grant().Address) }

// Token returns the fencing token, which increases with each grant of the key: a database can refuse a lower one than it has
// seen. It is 0 if the policy lets the work run without a claim.
func (r *Run) Token() uint64 { return r.grant().Reply.Token }

// Attempt returns the number of this attempt, from 1.
func (r *Run) Attempt() int { return r.grant().Reply.Attempt }

// PriorMark reports whether an earlier attempt may have had its effect.
func (r *Run) PriorMark() bool { return r.grant().Reply.PriorMark }

// StepKey returns a UUID to give to a provider as its idempotency key. It is the same for every attempt, and in a [Doubt].
func (r *Run) StepKey() string { return r.grant().Reply.StepKey }

// Value returns the money at stake as the claim stated it, or "".
func (r *Run) Value() string { return r.grant().Value }

// Mark records that the effect may happen from here on; see [ManualMark]. After an error, the work must not cause the effect.
func (r *Run) Mark(ctx context.Context) error {
	return exported(r.grant().Address, (*lease.Lease)(r).Mark(ctx))
}

// Checkpoint stores point, at most 4 KiB of JSON, from which the next attempt can continue.
// It is an error on a route with [hapax/hapaxhttp.OnlyFlows], whose checkpoint names the request's flows.
func (r *Run) Checkpoint(ctx context.Context, point any) error {
	if (*lease.Lease)(r).NamesFlows() {
		return invalid("a checkpoint is not for a route with OnlyFlows: use a step", nil)
	}
	data, err := exact.Marshal(point)
	if err != nil {
		return invalid("the checkpoint cannot be stored", err)
	}
	return exported(r.grant().Address, (*lease.Lease)(r).Checkpoint(ctx, data))
}

// LastCheckpoint reads the checkpoint of an earlier attempt into the value that target points to, if there is one.
func (r *Run) LastCheckpoint(target any) (found bool, err error) {
	data := r.grant().Reply.LastCheckpoint()
	if data == nil {
		return false, nil
	}
	if err := exact.Read(data, target); err != nil {
		return true, invalid("the checkpoint cannot be read", err)
	}
	return true, nil
}

func (r *Run) grant() lease.Grant { return (*lease.Lease)(r).Grant() }
