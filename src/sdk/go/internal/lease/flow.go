package lease

import (
	"context"
	"maps"
	"time"

	"hapax/internal/wire"
)

const minStepTimeout = time.Second

// Progress is what an attempt at a flow tells the node with each call.
type Progress struct {
	Position int       // how many steps it has passed
	Ended    *wire.End // of the last of them, if this attempt ran it and knows its end
}

// MayAct reports whether the lease still lets a step run. Unlike the work's context, it is right at once after a freeze.
func (l *Lease) MayAct() bool {
	_, left := l.remaining()
	return left > 0 && l.held.Err() == nil
}

// Step sends the verb step with these members. The nodes have the rest of the lease to answer. Nothing cancels the call: a begin
// whose answer nobody has seen could end in doubt.
func (l *Lease) Step(at Progress, members wire.Body) (*wire.Reply, error) {
	_, left := l.remaining()
	return l.step(context.WithoutCancel(l.work), at, members, max(left, minStepTimeout))
}

// CompleteFlow is Complete for a flow.
func (l *Lease) CompleteFlow(at Progress, outcome wire.Body) error {
	_, err := l.end(func(ctx context.Context, timeout time.Duration) (*wire.Reply, error) {
		reply, err := l.step(ctx, at, wire.Body{"complete": outcome}, timeout)
		if wire.Is(err, "too_large", "invalid") && outcome["result"] != nil {
			l.client.Log(l.grant.Address).ErrorContext(ctx, "hapax: the result is not stored, and retries get none", "error", err)
			outcome.OmitResult()
			reply, err = l.step(ctx, at, wire.Body{"complete": outcome}, timeout)
		}
		if wire.Is(err, "too_large", "invalid") {
			if reply, err := l.releaseFlow(ctx, at, "its outcome was refused", true, timeout); err != nil {
				return reply, err
			}
		}
		return reply, err
	})
	return err
}

// ReleaseFlow ends a failed attempt. It returns nil if the key is free, since no step has begun.
func (l *Lease) ReleaseFlow(at Progress, reason string, blocked bool) error {
	_, err := l.end(func(ctx context.Context, timeout time.Duration) (*wire.Reply, error) {
		return l.releaseFlow(ctx, at, reason, blocked, timeout)
	})
	return err
}

// TakeBack ends an attempt whose begin got no answer. The node may have recorded it, or may still do so, and then must hear that the
// step did not run. Sending the begin again first keeps it from arriving after that.
func (l *Lease) TakeBack(at Progress, begin wire.Body) error {
	const reason = "no node answered in time"
	_, err := l.end(func(ctx context.Context, timeout time.Duration) (*wire.Reply, error) {
		if reply, err := l.step(ctx, at, begin, timeout); wire.Is(err, "unavailable") {
			return reply, err
		}
		return l.releaseFlow(ctx, Progress{at.Position + 1, wire.NothingHappened(reason)}, reason, false, timeout)
	})
	return err
}

// Drop ends the lease without a call, as when the node has ended the claim.
func (l *Lease) Drop() {
	_, _ = l.end(func(context.Context, time.Duration) (*wire.Reply, error) { return nil, nil })
}

func (l *Lease) releaseFlow(ctx context.Context, at Progress, reason string, blocked bool, timeout time.Duration) (*wire.Reply, error) {
	members := wire.Body{"release": wire.Body{"reason": wire.Clip(reason, wire.MaxReason), "blocked": blocked}}
	reply, err := l.step(ctx, at, members, timeout)
	if wire.Is(err, "too_large", "invalid") && at.Ended != nil && at.Ended.Result != nil { // The step has happened all the same.
		at.Ended = at.Ended.WithoutResult()
		return l.step(ctx, at, members, timeout)
	}
	return reply, err
}

func (l *Lease) step(ctx context.Context, at Progress, members wire.Body, timeout time.Duration) (*wire.Reply, error) {
	body := l.grant.Address.Body(wire.Body{"token": l.token(), "position": at.Position, "ended": wire.Optional(at.Ended)})
	maps.Copy(body, members)
	return l.client.Call(ctx, "step", body, timeout)
}
