package wire

import (
	"context"
	"maps"
	"sync/atomic"
	"time"
)

const (
	httpClaim = "http/claim"

	maxWaitPerCall = 5 * time.Second // so that a node that has died is noticed
	markBackoff    = time.Minute     // for how long claims ask for no mark after one came too late
)

// A Claim is all the calls with one nonce: one that asks for the mark, then others that wait or stand in for it.
// Those say that they do not mark, so that their grant does not lapse into doubt before the work has begun.
//
// A marked grant that nobody sees would end in doubt. So if a send that asked for the mark is unanswered, and the claim ends
// without a grant, End gives the nonce up.
type Claim struct {
	// Sent is when the call that gave the last reply was first sent.
	Sent time.Time

	client  *Client
	address Address
	verb    string
	body    Body
	nonce   string
	timeout time.Duration

	resend     request // for a middleware: the send that asked for the mark, from which a node finds the key again
	notAfterMS int64
	unanswered bool // a send that asked for the mark may have had an effect, or may still have one
	granted    bool
	untrack    func() // lets Shutdown go on
	released   func() // lets Close go on
}

// marks is what the claims of a client share.
type marks struct {
	refusedAt  atomic.Pointer[time.Time]
	givingUp   atomic.Int32 // nonces whose release is not final
	unreleased pending      // claims that may need a release, until a node has answered one
}

func (m *marks) mayAsk() bool {
	refusedAt := m.refusedAt.Load()
	return (refusedAt == nil || time.Since(*refusedAt) >= markBackoff) && m.givingUp.Load() < maxGivingUp
}

// NewClaim draws a nonce for a claim with these members. Call Send once, and then End.
func (c *Client) NewClaim(a Address, body Body) *Claim {
	return c.newClaim("claim", a, a.Body(body), c.Timeout())
}

// NewHTTPClaim is NewClaim for a middleware. The body has all members, and the key only if it is known.
func (c *Client) NewHTTPClaim(a Address, body Body, timeout time.Duration) *Claim {
	return c.newClaim(httpClaim, a, maps.Clone(body), timeout)
}

func (c *Client) newClaim(verb string, a Address, body Body, timeout time.Duration) *Claim {
	nonce := Nonce()
	return &Claim{
		client: c, address: a, verb: verb, body: body.Add(Body{"nonce": nonce, "mark": false}), nonce: nonce, timeout: timeout,
		untrack: func() {}, released: func() {},
	}
}

// Nonce returns the nonce, with which the holder can repeat its claim.
func (cl *Claim) Nonce() string { return cl.nonce }

// Send claims the key, and waits for another caller until waitUntil. With mark, a grant may be marked, but need not be.
func (cl *Claim) Send(ctx context.Context, mark bool, waitUntil time.Time) (*Reply, error) {
	reply, err := cl.send(ctx, mark, waitUntil)
	if Is(err, "in_doubt") && cl.freesOwnGrant(ctx) {
		ended := NewError("ended", "the lease ended before its grant arrived, and the key is free again")
		return ended.Reply, ended
	}
	cl.granted = err == nil && reply.Name == "granted"
	return reply, err
}

func (cl *Claim) send(ctx context.Context, mark bool, waitUntil time.Time) (*Reply, error) {
	timeout := cl.timeout
	if mark && cl.client.marks.mayAsk() {
		reply, err := cl.sendMarking(ctx)
		switch {
		case Is(err, "too_late") && isDefinite(err): // This machine's clock is behind.
			now := time.Now()
			cl.client.marks.refusedAt.Store(&now)
			timeout -= now.Sub(cl.Sent)
		case !Is(err, "in_flight") || !waitUntil.After(cl.Sent):
			return reply, err
		}
		cl.untrack() // Shutdown does not wait for a caller that waits.
	}
	for ; ; timeout = cl.timeout {
		cl.Sent = time.Now()
		wait := max(waitUntil.Sub(cl.Sent), 0)
		cl.body["wait_ms"] = min(wait, maxWaitPerCall).Milliseconds()
		reply, err := cl.client.Call(ctx, cl.verb, cl.body, timeout)
		if !Is(err, "in_flight") || wait <= maxWaitPerCall {
			return reply, err
		}
	}
}

func (cl *Claim) sendMarking(ctx context.Context) (*Reply, error) {
	c := cl.client
	cl.Sent = time.Now()
	cl.notAfterMS = cl.Sent.Add(cl.timeout).UnixMilli()
	req, err := newRequest(cl.verb, maps.Clone(cl.body).Add(Body{"mark": true, "not_after_ms": cl.notAfterMS, "wait_ms": int64(0)}))
	if err != nil {
		return nil, err
	}
	if cl.verb == httpClaim {
		cl.resend = request{path: "/v1/http/release", body: req.body}
	}
	req.unanswered = &cl.unanswered
	cl.untrack, cl.released = c.Track(), c.marks.unreleased.add()
	reply, err := c.send(ctx, c.lifetime, req, cl.timeout)
	c.logWarnings(cl.address.Operation, reply)
	return reply, err
}

// RunsUnprotected keeps End from giving the nonce up, which would vouch that nothing has run.
func (cl *Claim) RunsUnprotected() {
	cl.unanswered = false
}

// End must follow once a grant has a holder, or there is none. It does not block.
func (cl *Claim) End(ctx context.Context) {
	if cl.unanswered && !cl.granted {
		cl.giveUp(ctx)
	} else {
		cl.released()
	}
	cl.untrack()
}

// isClaimAnswered reports whether the result of one try shows all that this try did and will do.
func isClaimAnswered(reply *Reply, err error) bool {
	return isDefinite(err) || err == nil && (reply.Name == "granted" || reply.Name == "replayed" || reply.Name == "without_key")
}
