// Package lease holds a granted claim: it renews it, sets its mark and records its end.
//
// A lease counts from the first sending of the call that gave it. It is renewed after each third, and counts as lost at nine
// tenths. A shadow grant, whose token is 0, has no claim and makes no calls.
package lease

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"hapax/internal/wire"
)

const (
	minRenewInterval   = 50 * time.Millisecond
	clockCheckInterval = time.Second // Timers stand still while the machine is suspended.
)

// ErrLost is the cause with which the work's context is cancelled.
var ErrLost = errors.New("hapax: the lease is lost")

// Grant is a granted claim.
type Grant struct {
	Address  wire.Address
	Reply    *wire.Reply
	Sent     time.Time     // when the claim was first sent
	Length   time.Duration // of the lease, as requested; 0 for the policy's
	Timeout  time.Duration // of each call
	Value    string
	Revision *int64
	Nonce    string
}

type markState int

const (
	unmarked markState = iota
	markSent
	marked
)

// Lease is the state behind a hapax.Run. It must be ended with Complete, Release or Fail; only the first of them counts.
type Lease struct {
	client  *wire.Client
	grant   Grant
	untrack func()

	namesFlows bool // It is set before the work begins.

	work       context.Context
	cancelWork context.CancelCauseFunc
	held       context.Context // done when the lease is lost or ended
	stop       context.CancelFunc

	ordered sync.Mutex // A node ignores a mark or a checkpoint that arrives after a higher seq.
	seq     int

	mu       sync.Mutex
	renewAt  time.Time
	actUntil time.Time
	mark     markState
	begun    bool
	ended    bool
}

// Begin takes over a grant, and sets the mark if asked to and the grant lacks it.
// If the work must not run, it releases the claim and returns an error.
func Begin(ctx context.Context, client *wire.Client, grant Grant, mark bool) (*Lease, error) {
	l := &Lease{client: client, grant: grant, untrack: client.Track()}
	l.work, l.cancelWork = context.WithCancelCause(l.addTo(context.WithoutCancel(ctx)))
	l.held, l.stop = context.WithCancel(l.work)
	l.extend(grant.Sent, grant.Reply)
	if l.isShadow() {
		return l, nil
	}
	var err error
	if mark && !grant.Reply.Marked {
		err = l.sendMark(ctx)
	} else if until(l.renewAt) <= 0 { // The claim has waited for much of its lease.
		err = l.renew(ctx, wire.Body{"seq": 0}, grant.Timeout)
	}
	if err == nil {
		err = ctx.Err()
	}
	const reason = "the work did not begin"
	switch {
	case err == nil:
		go l.keepAlive()
		return l, nil
	case ctx.Err() != nil, wire.Is(err, "unavailable"): // The caller has no time left.
		go l.Release(reason)
	default:
		l.Release(reason)
	}
	return nil, err
}

// Grant returns the grant.
func (l *Lease) Grant() Grant { return l.grant }

// Context returns the context for the work. It has the caller's values, and is cancelled only if the lease is lost.
func (l *Lease) Context() context.Context { return l.work }

// Lose stops the renewals and cancels the work's context, unless the claim has ended. Its end can still be recorded.
func (l *Lease) Lose() {
	if l.held.Err() == nil {
		l.client.Log(l.grant.Address).WarnContext(l.work, "hapax: the lease is lost")
		l.cancelWork(ErrLost)
	}
}

// HasBegun reports whether the work itself has asked for the mark or a checkpoint, or has made a claim.
func (l *Lease) HasBegun() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.begun
}

func (l *Lease) noteBegun() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun = true
}

// AssumeEffect makes a later failure leave doubt, also without the mark.
func (l *Lease) AssumeEffect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mark = marked
}

// Mark sets the mark for the work.
func (l *Lease) Mark(ctx context.Context) error {
	l.noteBegun()
	return l.sendMark(ctx)
}

func (l *Lease) sendMark(ctx context.Context) error {
	l.mu.Lock()
	l.mark = max(l.mark, markSent)
	l.mu.Unlock()
	return l.renewInOrder(ctx, wire.Body{"mark": true})
}

// Checkpoint stores point for the next attempt.
func (l *Lease) Checkpoint(ctx context.Context, point []byte) error {
	l.noteBegun()
	return l.renewInOrder(ctx, wire.Body{"checkpoint": point, "checkpoint_encoding": "base64"})
}

func (l *Lease) renewInOrder(ctx context.Context, body wire.Body) error {
	if l.isShadow() {
		return nil
	}
	l.ordered.Lock()
	defer l.ordered.Unlock()
	l.seq++
	body["seq"] = l.seq
	return l.renew(ctx, body, l.grant.Timeout)
}

func (l *Lease) renew(ctx context.Context, body wire.Body, timeout time.Duration) error {
	if err := l.checkHeld(); err != nil {
		return err
	}
	body.Add(wire.Body{"token": l.token(), "lease_ms": wire.Optional(l.grant.Length.Milliseconds())})
	sent := time.Now()
	reply, err := l.client.Call(ctx, "renew", l.grant.Address.Body(body), timeout)
	if err == nil {
		l.extend(sent, reply)
	}
	if _, left := l.remaining(); wire.Is(err, "fenced") || err == nil && left <= 0 {
		l.Lose()
	}
	if err := l.checkHeld(); err != nil {
		return err
	}
	if err == nil && body["mark"] != nil && !reply.Marked {
		return wire.NewError("conflict", "the mark is not set: a higher seq arrived before it")
	}
	return err
}

func (l *Lease) checkHeld() error {
	if l.held.Err() != nil {
		return wire.NewError("fenced", "the lease is over")
	}
	return nil
}

func (l *Lease) extend(sent time.Time, reply *wire.Reply) {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := wire.Millis(reply.LeaseLeftMS)
	l.renewAt = sent.Add(left / 3)
	if limit := sent.Add(left / 10 * 9); limit.After(l.actUntil) {
		l.actUntil = limit
	}
	if reply.Marked || reply.Flow != nil { // The grant of a one-step form has begun its step.
		l.mark = marked
	}
}

func (l *Lease) keepAlive() {
	timer := time.NewTimer(minRenewInterval)
	defer timer.Stop()
	for {
		select {
		case <-l.held.Done():
			return
		case <-timer.C:
		}
		if due, left := l.remaining(); due <= 0 && left > 0 {
			if err := l.renew(l.held, wire.Body{"seq": 0}, left); err != nil && l.held.Err() == nil {
				l.client.Log(l.grant.Address).WarnContext(l.work, "hapax: the lease is not renewed", "error", err)
			}
		}
		due, left := l.remaining()
		if left <= 0 {
			l.Lose()
			return
		}
		if due <= 0 { // The renewal was refused.
			due = left / 2
		}
		timer.Reset(min(max(due, minRenewInterval), left, clockCheckInterval))
	}
}

// remaining returns the time until the next renewal, and until the work must stop.
func (l *Lease) remaining() (due, left time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return until(l.renewAt), until(l.actUntil)
}

func (l *Lease) isShadow() bool { return l.grant.Reply.Token == 0 }

func (l *Lease) token() string { return strconv.FormatUint(l.grant.Reply.Token, 10) }

// until is time.Until by the monotonic or the wall clock, whichever is further on: only the latter counts a suspend.
func until(t time.Time) time.Duration {
	return min(time.Until(t), time.Until(t.Round(0)))
}
