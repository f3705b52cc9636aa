package hapaxhttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"hapax/internal/lease"
	"hapax/internal/wire"
)

// lateBodyTimeout is the least time that a body gets after its status, so that a slow handler's response is still stored.
const lateBodyTimeout = time.Second

// sniffedBytes is how much of a body decides its default Content-Type.
const sniffedBytes = 512

var errClosed = errors.New("hapaxhttp: the response has ended")

type phase int

const (
	buffering phase = iota
	sending         // writes go to the client
	closed          // the handler has ended, or the client got another response
)

// A recorder is the ResponseWriter of a protected handler. It ends the claim when the handler has returned: before the first byte
// of a buffered response, and after the last of a stream. It has neither Unwrap nor Hijack, with which a handler could evade that.
type recorder struct {
	config  *config
	route   route
	held    *lease.Lease
	flows   *lease.Request // nil without OnlyFlows
	w       http.ResponseWriter
	request *http.Request
	outer   http.Header // what outer middleware has set
	header  http.Header // only the handler's goroutine uses it
	called  time.Time

	mu       sync.Mutex // The timer uses what follows, and w.
	phase    phase
	response Response // its status is 0 until the handler sets it
	timer    *time.Timer
	written  int64 // the length of the body
	late     bool  // the response began after the lease was lost
	findings
}

func (rec *recorder) Header() http.Header { return rec.header }

func (rec *recorder) WriteHeader(status int) {
	if status < 100 || status > 999 {
		panic(fmt.Sprintf("hapaxhttp: invalid status %d", status))
	}
	if status < http.StatusOK { // Interim responses are dropped.
		return
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.response.Status != 0 {
		rec.noteLateStatus(status)
	}
	rec.begin(status)
}

func (rec *recorder) Write(data []byte) (int, error) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.begin(http.StatusOK)
	if len(data) > 0 && !allowsBody(rec.response.Status) {
		return 0, http.ErrBodyNotAllowed
	}
	if rec.phase == buffering && len(rec.response.Body)+len(data) > wire.MaxResult {
		rec.send()
	}
	rec.written += int64(len(data))
	switch rec.phase {
	case buffering:
		rec.response.Body = append(rec.response.Body, data...)
		return len(data), nil
	case sending:
		n, err := rec.w.Write(data)
		rec.noteWriteError(err)
		return n, err
	}
	return 0, errClosed
}

func (rec *recorder) Flush() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	_ = rec.flush() // The handler's next write reports an error.
}

// FlushError flushes a stream. A response that is still buffered stays so.
func (rec *recorder) FlushError() error {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	err := rec.flush()
	rec.noteWriteError(err)
	return err
}

func (rec *recorder) SetReadDeadline(t time.Time) error {
	return http.NewResponseController(rec.w).SetReadDeadline(t)
}

func (rec *recorder) SetWriteDeadline(t time.Time) error {
	return http.NewResponseController(rec.w).SetWriteDeadline(t)
}

// abort ends the claim of a handler that has failed without a response.
func (rec *recorder) abort() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.endClaim(false)
}

// overrulePanic answers in the place of a handler that has panicked, if a flow contradicts what outer code may make of that.
func (rec *recorder) overrulePanic() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.phase != buffering || rec.refuseUnfinished() || !rec.flows.HasEarlierFlows() {
		return
	}
	if instead := rec.endUnstored(possibleRefusal); instead != nil {
		rec.replace(instead)
	}
}

// finish ends the claim and the response of a handler that has returned.
func (rec *recorder) finish() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.isLost() && !rec.late { // A handler that gives up on a cancelled context usually just returns.
		rec.crash = "the handler returned after its lease was lost"
	}
	if rec.crash != "" || rec.failure != "" || rec.noEffect != "" {
		rec.begin(http.StatusInternalServerError) // A failure without a response must not look like a success.
	}
	rec.begin(http.StatusOK)
	declared, err := strconv.ParseInt(rec.response.Header.Get("Content-Length"), 10, 64)
	if err == nil && declared != rec.written && allowsBody(rec.response.Status) && rec.request.Method != http.MethodHead {
		rec.crash = "the response does not have its Content-Length"
	}

	if rec.phase == buffering {
		rec.sendWhole()
	} else {
		rec.endClaim(false) // It is too late for another response.
	}
	if rec.phase == sending {
		copyTrailers(rec.w.Header(), rec.header)
	}
}

// close ensures that nothing more is sent.
func (rec *recorder) close() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.phase = closed
	if rec.timer != nil {
		rec.timer.Stop()
	}
}

func (rec *recorder) onBufferTimeout() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.phase == buffering {
		rec.send()
		_ = rec.flush() // The handler's next write reports an error.
	}
}

// onOverdue gives up the lease of a handler that is not streaming, and from now on lets a hang-up cancel the handler:
// an endless stream must learn at last that its client has gone.
func (rec *recorder) onOverdue(client context.Context, cancelHandler func()) {
	if !rec.isIn(sending) {
		rec.held.Lose()
	}
	context.AfterFunc(client, func() {
		defer cancelHandler()
		rec.mu.Lock()
		defer rec.mu.Unlock()
		if rec.phase == sending {
			rec.noteWriteError(client.Err())
		}
	})
}

func (rec *recorder) isIn(p phase) bool {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	return rec.phase == p
}

func (rec *recorder) isLost() bool { return rec.held.Context().Err() != nil }

// The methods below need rec.mu.

func (rec *recorder) flush() error {
	rec.begin(http.StatusOK)
	if rec.phase != sending {
		return nil
	}
	return http.NewResponseController(rec.w).Flush()
}

// begin fixes status and headers, unless they are fixed.
func (rec *recorder) begin(status int) {
	if rec.response.Status != 0 || rec.phase != buffering {
		return
	}
	rec.response.Status, rec.response.Header = status, rec.header.Clone()
	rec.late = rec.isLost()
	rec.config.noteRouter()

	switch {
	case rec.late && status >= http.StatusBadRequest && rec.noEffect == "": // Cancellation also shows as 408 or 499.
		rec.failure = "the handler failed after its lease was lost"
	case status/100 != 4 && rec.noEffect == "" && inPanic():
		rec.failure = "the handler panicked"
	}
	mayBeOverruled := status >= http.StatusBadRequest && rec.flows.HasEarlierFlows()
	if mediaType(rec.header) == "text/event-stream" && !mayBeOverruled {
		rec.send()
	} else {
		rec.timer = time.AfterFunc(max(rec.config.bufferTimeout-time.Since(rec.called), lateBodyTimeout), rec.onBufferTimeout)
	}
}

// sendWhole ends the claim, and then sends the buffered response.
func (rec *recorder) sendWhole() {
	if rec.refuseUnfinished() {
		return
	}
	rec.noteSending()
	if instead := rec.endClaim(true); instead != nil {
		rec.replace(instead)
		return
	}
	rec.sendBuffered()
}

// replace sends another response, and ignores what the handler still writes.
func (rec *recorder) replace(instead *wire.Response) {
	rec.phase = closed
	respond(rec.w, rec.config.formatted(rec.request, instead))
}

// refuseUnfinished answers in the handler's place if one of its flows has not ended, and reports whether it did.
func (rec *recorder) refuseUnfinished() bool {
	flow, found := rec.flows.Unfinished()
	if found {
		rec.endClaim(false)
		log := rec.config.client.Log(flow.Address)
		log.WarnContext(rec.held.Context(), "hapax: the flow of a request has not ended", "error", flow.Cause)
		rec.replace(unfinished(flow))
	}
	return found
}

// send begins a stream.
func (rec *recorder) send() {
	if !rec.refuseUnfinished() {
		rec.sendBuffered()
	}
}

// sendBuffered sends what is buffered. Later writes go to the client.
func (rec *recorder) sendBuffered() {
	rec.noteSending()
	rec.phase = sending
	header := rec.w.Header()
	clear(header)
	maps.Copy(header, rec.response.Header)
	removeOutcome(header)
	rec.w.WriteHeader(rec.response.Status)
	if len(rec.response.Body) > 0 {
		_, _ = rec.w.Write(rec.response.Body) // A client that has gone will retry.
	}
	rec.response.Body = bytes.Clone(rec.response.Body[:min(len(rec.response.Body), sniffedBytes)])
}
