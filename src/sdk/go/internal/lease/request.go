package lease

import (
	"context"
	"slices"
	"sync"
	"time"

	"hapax/internal/wire"
)

type requestKey struct{}

// A Request is one run of a handler that has no effect outside its flows. It is safe for concurrent use.
type Request struct {
	Grant     Grant
	Caller    *string   // nil if all clients are one caller
	FirstSent time.Time // zero unless a function of the application has found it

	mu         sync.Mutex
	keyTakenBy []string
	unfinished []UnfinishedFlow
}

// An UnfinishedFlow is a flow of a request that has not ended.
type UnfinishedFlow struct {
	Address    wire.Address
	Reply      string
	RetryAfter time.Duration
	Cause      error
}

// WithRequest returns a context whose flows belong to r.
func WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// RequestOf returns the request from which ctx comes, or nil.
func RequestOf(ctx context.Context) *Request {
	r, _ := Value(ctx, requestKey{}).(*Request)
	return r
}

// TakeKey reports whether this flow takes the request's key for the first time.
func (r *Request) TakeKey(operation string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.keyTakenBy, operation) {
		return false
	}
	r.keyTakenBy = append(r.keyTakenBy, operation)
	return true
}

// Note replaces what is known of a flow. An empty Reply says that it has ended, or has not begun.
func (r *Request) Note(flow UnfinishedFlow) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unfinished = slices.DeleteFunc(r.unfinished, func(known UnfinishedFlow) bool { return known.Address == flow.Address })
	if flow.Reply != "" {
		r.unfinished = append(r.unfinished, flow)
	}
}

// Unfinished returns a flow that has not ended, if there is one. r may be nil.
func (r *Request) Unfinished() (flow UnfinishedFlow, found bool) {
	if r == nil {
		return flow, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unfinished) == 0 {
		return flow, false
	}
	return r.unfinished[0], true
}
