package hapaxhttp

import (
	"context"
	"runtime"
	"time"

	"hapax/internal/lease"
)

// run calls the handler under a claim, and ends the claim however the handler ends.
func (e *exchange) run(held *lease.Lease) {
	defer held.Fail("the handler panicked or ended its goroutine") // It has no effect once the claim has ended.

	ctx, cancel := context.WithCancel(held.Context())
	defer cancel()
	rec := &recorder{
		config: e.config, route: e.route, held: held, w: e.w, request: e.r,
		outer: e.w.Header().Clone(), header: e.w.Header().Clone(), called: time.Now(),
	}
	if e.route.OnlyFlows {
		rec.flows = lease.NewRequest(held, e.callerName, e.sent)
		ctx = lease.WithRequest(ctx, rec.flows)
	}
	rec.unrouted = isUnrouted(e.next, e.r)
	defer rec.close()
	r := withBody(context.WithValue(ctx, recorderKey{}, rec), e.r, e.body)
	defer removeUploads(r, e.r)
	if held.Grant().Reply.Token == 0 { // A shadow grant has no claim, so nothing is stored.
		defer context.AfterFunc(e.r.Context(), cancel)()
		pass(e.next, e.w, r)
		return
	}
	r.Header = r.Header.Clone()
	r.Header.Del("Accept-Encoding") // Other clients get this response too.

	clientCtx := e.r.Context() // A stopped timer may keep its function for a while, so that must not refer to the body.
	overdue := time.AfterFunc(e.handlerTimeout, func() { rec.onOverdue(clientCtx, cancel) })
	defer overdue.Stop()
	defer func() {
		if p := recover(); p != nil {
			e.noteRouter()
			rec.overrulePanic()
			rec.close()
			if err, ok := p.(error); ok {
				rec.fail(err)
				rec.abort()
			}
			panic(p)
		}
	}()
	e.next.ServeHTTP(rec, r)
	rec.finish()
}

// inPanic reports whether the caller runs in a function that was deferred and is called by a panic, as a middleware does that
// turns panics into responses. The panic's frame stays on the stack until that function returns, even after recover.
func inPanic() bool {
	return hasCaller(func(name string) bool { return name == "runtime.gopanic" }, "")
}

// hasCaller reports whether the name of a function on this goroutine's stack matches. It does not look beyond the one named last.
func hasCaller(matches func(name string) bool, last string) bool {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	for {
		frame, more := frames.Next()
		if matches(frame.Function) {
			return true
		}
		if !more || frame.Function == last {
			return false
		}
	}
}
