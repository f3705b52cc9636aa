package hapaxhttp

import (
	"context"
	"errors"
	"time"

	"hapax"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

const (
	leaseLength = 10 * time.Second
	callTimeout = 2 * time.Second
	maxLapses   = 2 // grants that may end before their reply arrives
	maxLabel    = 256
	// A claim that is given up stays in memory until its release is confirmed, so a larger request is marked apart.
	maxMarkingBody = 16 << 10
)

// protect claims the key and runs the handler, or returns the refusal or replay to send instead.
func (e *exchange) protect() *wire.Response {
	ctx := context.WithoutCancel(e.r.Context())
	if traces := e.r.Header.Values("Traceparent"); len(traces) == 1 {
		ctx = wire.WithTraceparent(ctx, traces[0])
	}
	grant, mayPass, err := e.claim(ctx)
	switch reply := grant.Reply; {
	case mayPass && e.passUnavailable:
		e.log(e.r).WarnContext(ctx, "hapax: the request runs unprotected", "error", err)
		e.pass()
		return nil
	case reply != nil && reply.HTTP != nil && reply.Name == "in_doubt" && e.recovers():
		// A retry resolves the doubt once the lookup is due.
		age := wire.Millis(max(reply.Witness.TimeMS-reply.SinceMS, 0))
		return withRetryAfter(reply.HTTP, e.recoverAfter-age)
	case reply != nil && reply.HTTP != nil:
		return reply.HTTP
	case err != nil:
		return e.refuse(ctx, err)
	case reply.Name == "without_key":
		e.pass()
		return nil
	case reply.Name != "granted":
		return e.refuse(ctx, wire.NewError(reply.Name, "this is not a reply to a claim"))
	}
	held, err := lease.Begin(ctx, e.client, grant, e.marks())
	if e.granted != nil {
		e.granted.End(ctx)
		e.granted = nil // It holds a copy of the request.
	}
	if err != nil {
		return e.refuse(ctx, wire.NewError("unavailable", "the claim could not be marked or renewed: "+err.Error()))
	}
	if would := grant.Reply.ShadowOf.Name; e.warn && would != "" {
		e.w.Header().Set("Hapax-Would", would)
	}
	e.run(held)
	return nil
}

// claim claims until it has a reply to obey, which is in grant.Reply even if it grants nothing.
// mayPass is true if the first call met an outage, so that nothing is known about the key.
func (e *exchange) claim(ctx context.Context) (grant lease.Grant, mayPass bool, err error) {
	grant = lease.Grant{Address: e.address, Length: leaseLength, Timeout: callTimeout, Value: e.ask(e.value)}
	body := wire.Body{
		"tenant":    e.address.Tenant,
		"operation": e.address.Operation,
		"route":     e.route,
		"http":      e.describe(e.r, e.body),
		"lease_ms":  leaseLength.Milliseconds(),
		"holder":    wire.Holder(),
		"value":     wire.Optional(grant.Value),
		"label":     wire.Optional(wire.Clip(e.ask(e.label), maxLabel)),
	}
	body.Add(wire.Body{"repeat_within_ms": wire.Optional(e.repeatWithin.Milliseconds())})
	if e.address.Key != "" {
		body.SetKey(e.address.Key)
	}
	if e.sent = e.findFirstSent(); !e.sent.IsZero() {
		body["first_sent"] = e.sent.UTC().Format(time.RFC3339Nano)
	}
	var inFlight *wire.Reply
	mayRecover := e.recovers()
	lapses := 0
	for first := true; ; first = false {
		if grant.Reply, grant.Sent, err = e.claimOnce(ctx, body, first && e.passUnavailable); grant.Reply != nil {
			grant.Address.Key = grant.Reply.Key
		}
		switch {
		case wire.Is(err, "in_flight") && inFlight == nil && e.waitTimeout > 0:
			inFlight, body["wait_ms"] = grant.Reply, e.waitTimeout.Milliseconds()
		case wire.Is(err, "ended") && lapses < maxLapses:
			lapses++
		case wire.Is(err, "in_doubt") && mayRecover:
			if !e.recoverDoubt(ctx, grant.Address, grant.Reply) {
				return grant, false, err
			}
			mayRecover, inFlight = false, nil
			delete(body, "wait_ms")
		case err != nil && inFlight != nil && (grant.Reply == nil || grant.Reply.HTTP == nil):
			grant.Reply = inFlight
			return grant, false, err
		default:
			return grant, first && wire.IsOutage(err), err
		}
	}
}

// recovers reports whether a lookup judges this request's doubt. It does not know the work of another method.
func (e *exchange) recovers() bool {
	return e.lookup != nil && (e.isOwn || e.route.Webhook != "")
}

// marks reports whether the claim needs the mark, with which a failure of the handler leaves a doubt.
func (e *exchange) marks() bool {
	return e.route.OnFailure != RetryOnFailure && !e.route.OnlyFlows && e.repeatWithin == 0
}

// claimOnce claims with a new nonce. Unless it waits, it may ask for the mark.
func (e *exchange) claimOnce(ctx context.Context, body wire.Body, mayPass bool) (reply *wire.Reply, sent time.Time, err error) {
	if body["wait_ms"] != nil {
		body["nonce"], body["mark"] = wire.Nonce(), false
		sent = time.Now()
		reply, err = e.client.Call(ctx, "http/claim", body, callTimeout)
		return reply, sent, err
	}

	claim := e.client.NewHTTPClaim(e.address, body, callTimeout)
	reply, err = claim.Send(ctx, e.marks() && len(e.body) <= maxMarkingBody, time.Time{})
	if mayPass && wire.IsOutage(err) {
		claim.RunsUnprotected()
	}
	if err == nil && reply.Name == "granted" {
		e.granted = claim
	} else {
		claim.End(ctx)
	}
	return reply, claim.Sent, err
}

func (e *exchange) findFirstSent() time.Time {
	if e.firstSent == nil {
		return time.Time{}
	}
	r := withBody(e.r.Context(), e.r, e.body)
	defer removeUploads(r, e.r)
	return e.firstSent(r, e.body)
}

func (e *exchange) recoverDoubt(ctx context.Context, address wire.Address, reply *wire.Reply) bool {
	return e.resolver(e.recoverAfter, callTimeout, func(_ context.Context, d hapax.Doubt) (*Response, error) {
		r := withBody(e.r.Context(), e.r, e.body) // A lookup has no effect, so the client may cancel it.
		defer removeUploads(r, e.r)
		return e.lookup(r, d)
	}).Recover(ctx, address, reply)
}

func (e *exchange) refuse(ctx context.Context, err error) *wire.Response {
	e.log(e.r).ErrorContext(ctx, "hapax: the key could not be claimed", "tenant", wire.ShownTenant(e.address.Tenant), "error", err)
	var refusal *wire.Error
	if errors.As(err, &refusal) {
		return notClaimed(refusal.Name)
	}
	return notClaimed("unavailable")
}
