package lease

import (
	"context"
	"time"

	"hapax/internal/wire"
)

// redeliveryTimeout is for how long the end of a claim is sent again in the background.
const redeliveryTimeout = time.Hour

// Complete records an outcome with this verb. If a node refuses the outcome, the claim ends as a failure.
// The reply is nil if no node gave one.
func (l *Lease) Complete(verb string, body wire.Body) (*wire.Reply, error) {
	body["token"] = l.token()
	return l.end(func(ctx context.Context, timeout time.Duration) (*wire.Reply, error) {
		reply, err := l.client.Store(ctx, verb, l.grant.Address, body, timeout)
		if err != nil && !wire.Is(err, "fenced", "conflict", "unavailable") {
			if _, err := l.fail(ctx, "its outcome was refused", timeout); wire.Is(err, "unavailable") {
				return nil, err
			}
		}
		return reply, err
	})
}

// Release ends a claim whose work certainly had no effect. An error is logged, and returned.
func (l *Lease) Release(reason string) error {
	_, err := l.end(func(ctx context.Context, timeout time.Duration) (*wire.Reply, error) {
		return l.release(ctx, reason, false, timeout)
	})
	return err
}

// Fail ends a claim whose work failed: in doubt after the mark, and released before it. An error is logged.
func (l *Lease) Fail(reason string) {
	_, _ = l.end(func(ctx context.Context, timeout time.Duration) (*wire.Reply, error) {
		return l.fail(ctx, reason, timeout)
	})
}

func (l *Lease) fail(ctx context.Context, reason string, timeout time.Duration) (*wire.Reply, error) {
	l.mu.Lock()
	mark := l.mark
	l.mu.Unlock()
	switch mark {
	case markSent: // Only the cluster knows whether the mark is set, and it decides when the lease ends.
		return nil, nil
	case marked:
		if l.grant.Reply.Flow == nil { // A one-step form runs again.
			l.client.Log(l.grant.Address).ErrorContext(ctx, "hapax: the key is left in doubt", "reason", reason)
		}
	}
	return l.release(ctx, reason, mark == marked, timeout)
}

func (l *Lease) release(ctx context.Context, reason string, unknown bool, timeout time.Duration) (*wire.Reply, error) {
	body := wire.Body{"token": l.token(), "reason": wire.Clip(reason, wire.MaxReason), "unknown": unknown}
	return l.client.Call(ctx, "release", l.grant.Address.Body(body), timeout)
}

// end sends the end of the claim. If no node answers, it returns that error and goes on in the background.
func (l *Lease) end(send func(context.Context, time.Duration) (*wire.Reply, error)) (*wire.Reply, error) {
	l.mu.Lock()
	ended := l.ended
	l.ended = true
	l.mu.Unlock()
	if ended {
		return nil, nil
	}
	l.stop()
	if l.isShadow() {
		l.untrack()
		return nil, nil
	}
	ctx := context.WithoutCancel(l.work)
	finish := func(err error) {
		if err != nil && !wire.IsUnfinished(err) {
			l.client.Log(l.grant.Address).ErrorContext(ctx, "hapax: the outcome is not recorded", "error", err)
		}
		l.untrack()
	}
	reply, err := send(ctx, l.grant.Timeout)
	if !wire.Is(err, "unavailable") {
		finish(err)
		return reply, err
	}
	l.client.Log(l.grant.Address).WarnContext(ctx, "hapax: the outcome is not recorded yet, and is sent again", "error", err)
	go func() {
		_, err := send(ctx, redeliveryTimeout)
		finish(err)
	}()
	return nil, err
}
