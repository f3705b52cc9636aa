package wire

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

const (
	tryTimeout = 5 * time.Second
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second
)

// A failure is why a try gave no answer.
type failure int

const (
	none     failure = iota
	silent           // the time for the try ran out
	broken           // the connection was refused or broke
	busy             // the node cannot serve now, as during an election
	shedding         // the node turns calls away, as when it is overloaded
	unusable         // the credentials do not work, or the server is not a node
)

// send tries the nodes until one answers. When lifetime is done, the client counts as closed.
func (c *Client) send(caller, lifetime context.Context, req request, timeout time.Duration) (*Reply, error) {
	ctx, cancel := context.WithCancel(caller)
	defer cancel()
	defer context.AfterFunc(lifetime, cancel)()

	req.traceparent = c.traceparent(ctx)
	deadline := time.Now().Add(timeout + req.wait)
	tries := newRounds(&c.preferred, len(c.nodes))
	outage := true
	var backoff time.Duration
	var why string
	try := (*node).try
	if timeout > maxAloneTimeout {
		try = (*node).tryFirst
	}
	for lifetime.Err() == nil {
		patience := tryTimeout
		if tries.first { // Each node gets its share, so that a silent one cannot use up all the time.
			patience = min(patience, timeout/time.Duration(len(c.nodes)))
		}
		n, left := c.nodes[tries.node], time.Until(deadline)
		reply, failed, err := try(n, ctx, req, min(left, req.wait+patience))
		try = (*node).try
		if failed == none {
			tries.answered()
			c.followHint(tries.node, reply.leader)
			return reply, err
		}
		if caller.Err() != nil {
			return nil, caller.Err()
		}
		if cutShort := failed == silent && left < patience; why == "" || !cutShort {
			if outage || failed != silent && failed != broken { // A later timeout or reset must not hide a mistake.
				why = fmt.Sprintf("%s: %v", n.host, err)
			}
			outage = outage && (failed == silent || failed == broken || failed == busy)
		}
		c.hints.failed(tries.node)
		tries.failed(failed)
		if !tries.first {
			sleep(ctx, min(backoff/2+rand.N(backoff/2+1), time.Until(deadline)))
			backoff = min(max(2*backoff, minBackoff), maxBackoff)
		} else if failed == silent {
			deadline = deadline.Add(req.wait) // The next node may wait for as long again.
		}
		if time.Now().Before(deadline) {
			continue
		}
		unavailable := NewError("unavailable", "no node answered in time: "+why)
		unavailable.Outage = outage
		return nil, unavailable
	}
	return nil, errClosed()
}

func sleep(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	<-ctx.Done()
}

// rounds chooses the nodes for one call. Calls share only the node to begin with, so they cannot send each other back to a
// node that failed.
type rounds struct {
	node      int32
	first     bool      // some node is still untried
	failures  []failure // of this round, by node
	preferred *atomic.Int32
}

func newRounds(preferred *atomic.Int32, count int) rounds {
	return rounds{node: preferred.Load(), first: true, failures: make([]failure, count), preferred: preferred}
}

func (r *rounds) answered() {
	if preferred := r.preferred.Load(); r.failures[preferred] != none {
		r.preferred.CompareAndSwap(preferred, r.node)
	}
}

func (r *rounds) failed(why failure) {
	r.failures[r.node] = why
	r.preferred.CompareAndSwap(r.node, r.next())
	if !slices.Contains(r.failures, none) {
		// A busy node will serve soon. Waiting for a silent one again would use up the call's time.
		skipSilent := slices.Contains(r.failures, busy) || slices.Contains(r.failures, shedding)
		for i, f := range r.failures {
			if f != silent || !skipSilent {
				r.failures[i] = none
			}
		}
		r.first = false
	}
	r.node = r.next()
	for r.failures[r.node] != none {
		r.node = r.next()
	}
}

func (r *rounds) next() int32 {
	return (r.node + 1) % int32(len(r.failures))
}
