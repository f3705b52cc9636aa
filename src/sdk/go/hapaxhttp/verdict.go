package hapaxhttp

import (
	"errors"
	"fmt"
	"net/http"

	"hapax/internal/ending"
	"hapax/internal/wire"
)

// possibleRefusal stands for the response that outer code will make of an error.
const possibleRefusal = http.StatusBadRequest

// findings are what the middleware knows of a handler beside its response. Each text is a reason for operators, or empty.
type findings struct {
	crash    string // the outcome is unknown, whatever the response says
	failure  string // the same, unless the response has Hapax-Outcome
	noEffect string // nothing happened, unless the response has Hapax-Outcome
	unrouted bool   // the router has no handler for the request
}

// fail notes an error of the handler.
func (rec *recorder) fail(err error) {
	rec.config.noteRouter()
	nothing := ending.Find[*ending.NothingHappened](err)
	retryable := nothing == nil && ending.Matches(err, rec.config.retryable)
	reason := fmt.Sprintf("the handler failed with %T", err) // Not its text, which may hold secrets.
	rec.mu.Lock()
	defer rec.mu.Unlock()
	switch {
	case rec.response.Status != 0:
		rec.crash = reason + " during its response"
	case errors.Is(err, errNested):
		rec.crash = errNested.Error()
	case nothing != nil:
		rec.noEffect = nothing.Error()
	case retryable:
		rec.noEffect = reason + ", which is retryable"
	default:
		rec.failure = reason
	}
}

// isUnrouted reports whether handler is a ServeMux that has no route for r, also in a ServeMux directly below it.
func isUnrouted(handler http.Handler, r *http.Request) bool {
	mux, ok := handler.(*http.ServeMux)
	if !ok {
		return false
	}
	inner, pattern := mux.Handler(r)
	return pattern == "" || isUnrouted(inner, r)
}

// The methods below need rec.mu.

// isAcknowledged reports whether the response tells a webhook's sender not to deliver the event again.
func (rec *recorder) isAcknowledged() bool {
	return rec.route.Webhook != "" && rec.response.Status/100 == 2
}

// noteSending notes that the client will get the status. If that acknowledges an event, only a doubt keeps a failure from losing it.
func (rec *recorder) noteSending() {
	if rec.isAcknowledged() {
		rec.held.AssumeEffect()
	}
}

// noteLateStatus notes a status that comes after the first. As in net/http, the client does not get it.
func (rec *recorder) noteLateStatus(status int) {
	switch first := rec.response.Status; {
	case inPanic():
		rec.crash = "the handler panicked during its response"
	case first < http.StatusBadRequest && status >= http.StatusBadRequest, // As when a commit fails after the handler.
		first >= http.StatusMultipleChoices && status < http.StatusMultipleChoices: // As when a return is missing after http.Error.
		rec.crash = fmt.Sprintf("the status %d was followed by %d", first, status)
	}
}

// noteWriteError notes an error that a stream's handler gets. The handler may stop at it before its work is over.
func (rec *recorder) noteWriteError(err error) {
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		rec.crash = "the response broke off"
	}
}

// endClaim returns the response that the node wants sent instead of the handler's, or nil.
func (rec *recorder) endClaim(complete bool) *wire.Response {
	own := rec.response
	own.Header = ownHeaders(own.Header, rec.outer)
	begun := rec.held.HasBegun()
	_, isUnfinished := rec.flows.Unfinished()
	hasFailed := rec.crash != "" || !hasOutcome(own.Header) && (rec.failure != "" || rec.noEffect != "" || rec.unrouted && !begun)
	switch {
	case isUnfinished:
		rec.held.Release("one of its flows has not ended")
		return nil
	case hasFailed && complete && rec.flows.HasEarlierFlows():
		return rec.endFailedRetry()
	case rec.crash != "":
		rec.held.Fail(rec.crash)
		return nil
	case hasOutcome(own.Header):
	case rec.failure != "":
		rec.held.Fail(rec.failure)
		return nil
	case rec.noEffect != "" && rec.isAcknowledged():
		rec.held.Fail(rec.noEffect + ", but the sender got a success")
		return nil
	case rec.noEffect != "":
		rec.held.Release(rec.noEffect)
		return nil
	case rec.unrouted && !begun:
		rec.held.Release("no route matched")
		return nil
	}

	return rec.endByNode(rec.route, &own, complete)
}

// endFailedRetry is endClaim for a failure whose response the flows of earlier attempts may contradict.
func (rec *recorder) endFailedRetry() *wire.Response {
	status := rec.response.Status
	if rec.flows.HasOpenError.Load() {
		status = possibleRefusal
	}
	instead := rec.endUnstored(status)
	if instead == nil && rec.isAcknowledged() { // The key is released, so the sender must deliver again.
		return notClaimed("unavailable")
	}
	return instead
}

// endUnstored has a node hold a status against the flows of earlier attempts, and release the key in any case.
func (rec *recorder) endUnstored(status int) *wire.Response {
	route, response := rec.route, Response{Status: status}
	if route.Outcomes[status] != OutcomeRelease {
		route.Outcomes = nil // A node stores the refusal of a repeat only if its outcome is stated.
	}
	if status < http.StatusBadRequest {
		response.Header = http.Header{outcomeHeader: {string(OutcomeInDoubt)}}
	}
	return rec.endByNode(route, &response, false)
}

// endByNode is endClaim for a response that a node judges.
func (rec *recorder) endByNode(route route, own *Response, complete bool) *wire.Response {
	described := own.describe(complete).Add(wire.Body{"begun": wire.Optional(rec.held.HasBegun())})
	grant := rec.held.Grant()
	body := wire.Body{"context": grant.Reply.Context, "route": route, "http": described}
	reply, _ := rec.held.Complete("http/end", body) // It logs its error.
	if reply == nil || reply.Outcome == "" && reply.HTTP == nil {
		if rec.flows.HasEarlierFlows() { // No node has held the response against them.
			return notClaimed("unavailable")
		}
		return nil
	}
	if Outcome(reply.Outcome) == OutcomeInDoubt {
		rec.config.client.Log(grant.Address).Error("hapax: the key is left in doubt", "status", own.Status)
	}
	return reply.HTTP
}
