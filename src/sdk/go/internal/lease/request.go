package lease

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hapax/internal/wire"
)

const (
	maxKey        = 255
	maxCheckpoint = 4 << 10
)

type requestKey struct{}

// calledFlows is the checkpoint of a request. Each entry has tenant, operation and the key in hex.
type calledFlows struct {
	Entries []string `json:"hapax_flows"`
}

// A Request is one run of a handler that has no effect outside its flows. It is safe for concurrent use.
type Request struct {
	Grant     Grant
	Caller    *string   // nil if all clients are one caller
	FirstSent time.Time // zero unless a function of the application has found it
	// HasOpenError says that the handler has left an error to outer code, which may make any response of it.
	HasOpenError atomic.Bool

	held            *Lease
	hasEarlierFlows bool

	naming sync.Mutex // It keeps the writes of the checkpoint in order.
	called calledFlows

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

// NewRequest returns the request that runs under held. Its checkpoint is then no longer the handler's.
func NewRequest(held *Lease, caller *string, firstSent time.Time) *Request {
	held.namesFlows = true
	r := &Request{Grant: held.Grant(), Caller: caller, FirstSent: firstSent, held: held}
	_ = json.Unmarshal(r.Grant.Reply.LastCheckpoint(), &r.called) // Any other checkpoint names no flow.
	r.hasEarlierFlows = len(r.called.Entries) > 0
	return r
}

// NamesFlows reports whether the checkpoint is that of a [Request].
func (l *Lease) NamesFlows() bool { return l.namesFlows }

// HasEarlierFlows reports whether an earlier attempt has called a flow, so that a node must judge the response. r may be nil.
func (r *Request) HasEarlierFlows() bool { return r != nil && r.hasEarlierFlows }

// Name makes sure that the request's checkpoint names a flow. After an error, the flow must not be claimed.
func (r *Request) Name(ctx context.Context, flow wire.Address) error {
	if len(flow.Key) > maxKey || wire.CheckTenant(flow.Tenant) != nil || wire.CheckOperation(flow.Operation) != nil {
		return nil // A node refuses its claim, and its entry could displace all others.
	}
	entry := fmt.Sprintf("%s %s %x", flow.Tenant, flow.Operation, flow.Key)
	r.naming.Lock()
	defer r.naming.Unlock()
	if slices.Contains(r.called.Entries, entry) {
		return nil
	}

	more := calledFlows{append(slices.Clone(r.called.Entries), entry)}
	for len(more.encode()) > maxCheckpoint {
		more.Entries = more.Entries[1:]
	}
	if err := r.held.Checkpoint(ctx, more.encode()); err != nil {
		return err
	}
	r.called = more
	return nil
}

func (c calledFlows) encode() []byte {
	data, _ := json.Marshal(c) // This type cannot fail.
	return data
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
