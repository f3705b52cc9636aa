package wire

import (
	"context"
	"time"
)

const (
	maxGivingUp        = 1024 // Beyond it, claims ask for no mark.
	giveUpTimeout      = time.Hour
	minReleaseInterval = 100 * time.Millisecond
	maxReleaseInterval = 10 * time.Second
)

func (cl *Claim) releaseRequest() (request, error) {
	if cl.verb == httpClaim {
		return cl.resend, nil
	}
	return newRequest("release", cl.address.Body(Body{"nonce": cl.nonce}))
}

// freesOwnGrant reports whether a doubt came from a lost grant to this nonce, which is now released.
func (cl *Claim) freesOwnGrant(ctx context.Context) bool {
	if !cl.unanswered {
		return false
	}
	req, err := cl.releaseRequest()
	if err != nil {
		return false
	}
	reply, err := cl.client.send(ctx, cl.client.lifetime, req, cl.timeout)
	return err == nil && reply.Name == "released"
}

// giveUp frees, in the background, what may have been granted to the nonce. The caller's cancellation does not stop it.
func (cl *Claim) giveUp(caller context.Context) {
	c := cl.client
	cl.body = nil // It holds the request, which may be large.
	c.marks.givingUp.Add(1)
	go func() {
		defer cl.released()
		defer c.marks.givingUp.Add(-1)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(caller), giveUpTimeout)
		defer cancel()
		defer context.AfterFunc(c.releases, cancel)()
		if err := cl.release(ctx); err != nil {
			c.Log(cl.address).WarnContext(ctx, "hapax: an unanswered claim may leave the key in doubt", "error", err)
		}
	}()
}

// release repeats the release until it is answered at a log time at which no copy of the claim can take effect any more.
func (cl *Claim) release(ctx context.Context) error {
	req, err := cl.releaseRequest()
	if err != nil {
		return err
	}
	backoff := minReleaseInterval
	for ctx.Err() == nil {
		// Not the client's timeout, which may be what was too short for the claim.
		reply, err := cl.client.send(ctx, cl.client.releases, req, max(cl.client.Timeout(), DefaultTimeout))
		switch {
		case err == nil && reply.Name == "released", Is(err, "fenced"):
			if reply.Witness.TimeMS > cl.notAfterMS {
				return nil
			}
			cl.released()
			sleep(ctx, min(max(Millis(cl.notAfterMS+1-reply.Witness.TimeMS), minReleaseInterval), maxReleaseInterval))
		case err == nil && reply.Name == "ignored": // The request has no key.
			return nil
		case isDefinite(err) && !Is(err, "quota"):
			return err
		default:
			sleep(ctx, backoff)
			backoff = min(2*backoff, maxReleaseInterval)
		}
	}
	if cl.client.releases.Err() != nil {
		return errClosed()
	}
	return ctx.Err()
}
