package wire

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// warningsTimeout bounds the wait for the warnings of stopped releases, which a log handler can block.
const warningsTimeout = time.Second

// pending counts what a client waits for before it closes. Unlike a sync.WaitGroup, it may grow during a wait.
type pending struct {
	mu      sync.Mutex
	count   int
	drained chan struct{} // closed when count returns to 0
}

// add counts one more until the first call of done.
func (p *pending) add() (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count++; p.count == 1 {
		p.drained = make(chan struct{})
	}
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.count--; p.count == 0 {
			close(p.drained)
		}
	})
}

// wait returns 0 once nothing is pending, or else the count when ctx is done.
func (p *pending) wait(ctx context.Context) int {
	for {
		p.mu.Lock()
		count, drained := p.count, p.drained
		p.mu.Unlock()
		if count == 0 || ctx.Err() != nil {
			return count
		}
		select {
		case <-drained:
		case <-ctx.Done():
		}
	}
}

// Track makes Shutdown wait until done is called.
func (c *Client) Track() (done func()) {
	return c.pending.add()
}

// Shutdown waits until nothing is tracked or ctx is done, and closes the client.
func (c *Client) Shutdown(ctx context.Context) error {
	unrecorded := c.pending.wait(ctx)
	unreleased := c.closeWithin(ctx)
	switch {
	case unrecorded > 0:
		return fmt.Errorf("hapax: shutdown with unrecorded outcomes (%d): %w", unrecorded, ctx.Err())
	case unreleased > 0 && ctx.Err() != nil:
		return fmt.Errorf("hapax: shutdown with unreleased claims (%d): %w", unreleased, ctx.Err())
	}
	return nil
}

// Close fails all present and future calls, and closes the connections. Before that, a node has the time of one call to answer
// the release of each claim that was given up.
func (c *Client) Close() {
	c.closeWithin(context.Background())
}

func (c *Client) closeWithin(ctx context.Context) (unreleased int) {
	c.close()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	unreleased = c.marks.unreleased.wait(ctx)
	c.stopReleases()

	// Each stopped release logs its key, and the program may exit right after Close.
	warned, cancelWarned := context.WithTimeout(context.Background(), warningsTimeout)
	defer cancelWarned()
	c.marks.unreleased.wait(warned)

	for _, n := range c.nodes {
		n.transport.CloseIdleConnections()
	}
	return unreleased
}
