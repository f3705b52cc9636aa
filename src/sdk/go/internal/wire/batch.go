package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxAlone  = 4                // requests that may be under way to a node before further calls share one
	maxGather = time.Millisecond // for how long a call waits for one of them to end

	maxAloneTimeout = 2 * time.Second // A call with so little time, such as a middleware's, does not risk a slow batch.

	maxCallBytes  = 16 << 10
	maxBatchBytes = 512 << 10
	maxBatchCalls = 256
)

var errNotABatch = errors.New("the answer to a batch is not from a node")

// batches sends the calls of a busy client to one node through /v1/batch.
//
// Each call gets the reply that it would get alone, or the failure of the request, or goes alone after all. Each caller waits by
// itself, so none depends on the deadline of another.
type batches struct {
	mu        sync.Mutex
	underWay  int // requests of calls that could share one
	gathering *batch
}

type batch struct {
	calls []request
	bytes int
	timer *time.Timer

	ctx     context.Context // done when all callers have left
	cancel  context.CancelFunc
	waiting atomic.Int32

	done   chan struct{} // The fields below are set before it is closed.
	result exchanged
	parts  []json.RawMessage // by call; nil unless the node has taken the batch
}

// mayShare reports whether a call needs no request of its own. A trace, like the application's transport, belongs to one caller.
// A renewal has no time for a second try.
func (n *node) mayShare(req request) bool {
	return req.body != nil && len(req.body) <= maxCallBytes && req.wait == 0 && req.traceparent == "" && n.lent == nil &&
		!req.fromMiddleware() && req.path != "/v1/renew"
}

// tryFirst is try for the first try of a call. A batch is as slow as its slowest call, so half of the time is kept for a try alone.
func (n *node) tryFirst(ctx context.Context, req request, timeout time.Duration) (*Reply, failure, error) {
	if !n.mayShare(req) || ctx.Err() != nil {
		return n.try(ctx, req, timeout)
	}
	b, index := n.join(req)
	if b == nil {
		defer n.requestEnded()
		return n.try(ctx, req, timeout)
	}

	begun := time.Now()
	if err := b.wait(ctx, timeout/2); err != nil {
		req.noteUnanswered()
		failed, err := judgeError(err)
		return nil, failed, err
	}
	if status := b.result.status; b.parts == nil && status >= 400 && status < 500 {
		return n.try(ctx, req, timeout-time.Since(begun))
	}
	reply, failed, err := b.judge(req, index)
	if Is(err, "too_large") { // The answers of the batch had no room for this one.
		return n.try(ctx, req, timeout-time.Since(begun))
	}
	return reply, failed, err
}

// join adds a call to the next batch. It returns nil if the call goes alone, and then counts it as under way.
func (n *node) join(call request) (b *batch, index int) {
	n.batches.mu.Lock()
	defer n.batches.mu.Unlock()
	b = n.batches.gathering
	if b == nil && n.batches.underWay < maxAlone {
		n.batches.underWay++
		return nil, 0
	}

	if b == nil {
		b = &batch{done: make(chan struct{})}
		b.ctx, b.cancel = context.WithCancel(context.Background())
		b.waiting.Store(1) // Until it is sent, others may come.
		b.timer = time.AfterFunc(maxGather, func() { n.sendIfGathering(b) })
		n.batches.gathering = b
	}
	b.calls = append(b.calls, call)
	b.bytes += len(call.body)
	b.waiting.Add(1)
	if len(b.calls) == maxBatchCalls || b.bytes >= maxBatchBytes {
		n.sendGathered()
	}
	return b, len(b.calls) - 1
}

func (n *node) sendIfGathering(b *batch) {
	n.batches.mu.Lock()
	defer n.batches.mu.Unlock()
	if n.batches.gathering == b {
		n.sendGathered()
	}
}

func (n *node) requestEnded() {
	n.batches.mu.Lock()
	defer n.batches.mu.Unlock()
	if n.batches.underWay--; n.batches.gathering != nil {
		n.sendGathered()
	}
}

// sendGathered needs the lock.
func (n *node) sendGathered() {
	b := n.batches.gathering
	n.batches.gathering = nil
	n.batches.underWay++
	b.timer.Stop()
	b.leave()

	go func() {
		defer n.requestEnded()
		defer close(b.done)
		b.result = n.exchange(b.ctx, request{path: "/v1/batch", body: b.body()})
		var whole struct{ Answers []json.RawMessage }
		if b.result.status == http.StatusOK && json.Unmarshal(b.result.data, &whole) == nil && len(whole.Answers) == len(b.calls) {
			b.parts = whole.Answers
		}
	}()
}

func (b *batch) body() []byte {
	var body bytes.Buffer
	body.WriteString(`{"calls":[`)
	for i, call := range b.calls {
		if i > 0 {
			body.WriteByte(',')
		}
		body.WriteString(`{"verb":"` + strings.TrimPrefix(call.path, "/v1/") + `",`)
		body.Write(call.body[1:])
	}
	body.WriteString("]}")
	return body.Bytes()
}

func (b *batch) wait(ctx context.Context, timeout time.Duration) error {
	defer b.leave()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-b.done:
		return nil
	case <-timer.C:
		return context.DeadlineExceeded
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *batch) leave() {
	if b.waiting.Add(-1) == 0 {
		b.cancel()
	}
}

// judge returns what a batch that has ended means for one of its calls.
func (b *batch) judge(req request, index int) (*Reply, failure, error) {
	result := b.result
	switch {
	case b.parts != nil:
		result.status, result.data = statusInBody, b.parts[index]
	case result.status == http.StatusOK:
		result.err = errNotABatch
	}
	return result.judge(req)
}
