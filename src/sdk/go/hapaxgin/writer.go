package hapaxgin

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/gin-gonic/gin"

	"hapax/hapaxhttp"
	"hapax/internal/ending"
	"hapax/internal/lease"
)

const unwritten = -1

// noResponse is the failure of handlers that leave the response to an outer one, which may yet make it a refusal.
type noResponse struct{}

func (noResponse) Error() string {
	return "hapaxgin: a protected handler must respond, if only with c.Status(200)"
}

// A writer gives the middleware's ResponseWriter the rules of Gin's: status and headers can change until the body begins.
type writer struct {
	gin.ResponseWriter // the outer one

	gin         *gin.Context
	to          http.ResponseWriter
	ctx         context.Context
	isProtected bool

	status      int // 0 until a handler sets it
	size        int
	isPassedOn  bool
	knownErrors int // those of outer handlers, and those that the response answers
}

func newWriter(c *gin.Context, to http.ResponseWriter, r *http.Request) *writer {
	run, hasRun := hapaxhttp.RunFrom(r.Context())
	return &writer{
		ResponseWriter: c.Writer, gin: c, to: to, ctx: r.Context(), isProtected: hasRun && run.Token() != 0,
		size: unwritten, knownErrors: len(c.Errors),
	}
}

func (w *writer) Header() http.Header         { return w.to.Header() }
func (w *writer) Unwrap() http.ResponseWriter { return w.to }
func (w *writer) Size() int                   { return w.size }
func (w *writer) Written() bool               { return w.size != unwritten }

func (w *writer) Status() int {
	if w.status == 0 {
		return w.ResponseWriter.Status()
	}
	return w.status
}

func (w *writer) WriteHeader(status int) {
	switch {
	case status <= 0:
	case w.Written():
		w.passOn()
		w.to.WriteHeader(status) // The client does not get it, but it may show that the first one was wrong.
	default:
		w.status = status
	}
}

// WriteHeaderNow holds a protected status back, since AbortWithError adds its error afterwards.
func (w *writer) WriteHeaderNow() {
	w.status = w.Status()
	w.size = max(w.size, 0)
	if !w.isProtected {
		w.passOn()
		w.ResponseWriter.WriteHeaderNow()
	}
}

func (w *writer) Write(data []byte) (int, error) {
	w.WriteHeaderNow()
	w.passOn()
	n, err := w.to.Write(data)
	w.size += n
	return n, err
}

func (w *writer) WriteString(text string) (int, error) { return w.Write([]byte(text)) }

func (w *writer) Flush() {
	w.WriteHeaderNow()
	w.passOn()
	_ = http.NewResponseController(w.to).Flush() // The next write reports an error.
}

func (w *writer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.to).Hijack()
}

// CloseNotify follows the context of a protected handler: a hang-up must not end its work half done.
func (w *writer) CloseNotify() <-chan bool {
	if !w.isProtected {
		return w.ResponseWriter.CloseNotify()
	}
	gone := make(chan bool, 1)
	context.AfterFunc(w.ctx, func() { gone <- true })
	return gone
}

func (w *writer) passOn() {
	if !w.isPassedOn {
		w.isPassedOn = true
		if w.isProtected && w.status >= http.StatusBadRequest && !w.isRefusal() {
			hapaxhttp.Fail(w.ctx, w.unansweredError())
		}
		w.knownErrors = len(w.gin.Errors)
		w.to.WriteHeader(w.Status())
	}
}

// finish is called when the handlers have returned.
func (w *writer) finish() {
	if w.isProtected {
		w.reportFailure()
	}
	if w.isProtected || w.status != 0 {
		w.passOn()
	}
}

func (w *writer) reportFailure() {
	err, request := w.unansweredError(), lease.RequestOf(w.ctx)
	switch isSilent := w.status == 0 && err == nil; {
	case isSilent && w.gin.FullPath() == "" && w.Status() >= http.StatusBadRequest:
		// No route has matched. A node would not hold a stated release against earlier flows.
		if !request.HasEarlierFlows() {
			w.Header().Set("Hapax-Outcome", string(hapaxhttp.OutcomeRelease))
		}
		return
	case isSilent:
		err = w.gin.Error(noResponse{}).Err
	case err == nil, w.isRefusal():
		return
	}

	hapaxhttp.Fail(w.ctx, err)
	if request != nil && !w.Written() {
		request.HasOpenError.Store(true)
	}
	if !w.isPassedOn && w.status < http.StatusBadRequest {
		w.status = http.StatusInternalServerError // An outer handler can still replace it.
	}
}

// isRefusal reports whether the status stands although it comes with an error.
func (w *writer) isRefusal() bool {
	return w.status/100 == 4 && ending.Find[*ending.NothingHappened](w.unansweredError()) == nil
}

func (w *writer) unansweredError() error {
	var added []error
	for _, it := range w.gin.Errors[min(w.knownErrors, len(w.gin.Errors)):] {
		added = append(added, it.Err)
	}
	if len(added) == 1 {
		return added[0]
	}
	return errors.Join(added...)
}
