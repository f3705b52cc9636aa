// Package hapaxhttp is middleware for net/http. A request with an idempotency key reaches its handler once, and every retry gets
// the first response.
//
//	mux.Handle("POST /charges", hapaxhttp.Middleware(client, hapaxhttp.Caller(merchant))(charges))
//
// Put it inside authentication, CORS, compression, rate limits, timeouts and recovery from panics, and around the transaction.
package hapaxhttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"hapax"
	"hapax/internal/wire"
)

// Middleware is like [New], but panics if the options are invalid, as http.ServeMux does for a pattern.
func Middleware(client *hapax.Client, opts ...Option) func(http.Handler) http.Handler {
	middleware, err := New(client, opts...)
	if err != nil {
		panic(err)
	}
	return middleware
}

// New returns a middleware, or an error that names every invalid option. [Caller] or [OneCaller] is required.
//
// A protected handler's response is held back until its outcome is recorded. Its context is cancelled if the lease is lost,
// but within 10 minutes not because the client has hung up.
//
// With [Recover], the middleware panics if it is applied to a router or to a second handler.
func New(client *hapax.Client, opts ...Option) (func(http.Handler) http.Handler, error) {
	c, err := newConfig(client, opts)
	if err != nil {
		return nil, err
	}
	if err := c.joinScope(); err != nil {
		return nil, fmt.Errorf("hapaxhttp: %w", err)
	}
	return func(next http.Handler) http.Handler {
		if err := c.checkWrapped(next); err != nil {
			panic(fmt.Errorf("hapaxhttp: %w", err))
		}
		return protected{c, next}
	}, nil
}

// protected is a handler inside its middleware. Package hapaxgin uses its other methods.
type protected struct {
	config *config
	next   http.Handler
}

func (p protected) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.config.noteRequest()
	rules, isOwn := p.config.rulesFor(r)
	switch {
	case rules == nil:
		pass(p.next, w, r)
	case p.config.wrapsRouter.Load():
		p.Refuse(w, r, errRecoverScope)
	default:
		e := exchange{config: rules, route: rules.route, isOwn: isOwn, next: p.next, w: w, r: r}
		e.route.Required = e.route.Required && isOwn
		if response := e.serve(); response != nil {
			respond(w, rules.formatted(r, response))
		}
	}
}

// Recovers reports whether the middleware has the option Recover.
func (p protected) Recovers() bool { return p.config.lookup != nil }

// Exempts reports whether the option Exempt matches r.
func (p protected) Exempts(r *http.Request) bool { return p.config.exempts(r) }

// Refuse answers a request to a middleware that is set up wrongly, and logs why.
func (p protected) Refuse(w http.ResponseWriter, r *http.Request, why error) {
	p.config.log(r).Error("hapax: the request is refused", "error", why)
	respond(w, p.config.formatted(r, misconfigured()))
}

var errNested = errors.New("two middlewares protect this request: exempt its route from the outer one")

// RunFrom returns the run of the request with this context. It reports false if the request is not protected.
func RunFrom(ctx context.Context) (*hapax.Run, bool) {
	rec, ok := recorderOf(ctx)
	if !ok {
		return nil, false
	}
	return (*hapax.Run)(rec.held), true
}

// Fail reports that the handler of the request with this context has failed. Its response is then sent but not stored, whatever
// its status. [hapax.NothingHappened] and [Retryable] errors release the key; any other counts as a crash.
// Only the response header Hapax-Outcome overrides that. Once the response has begun, every error is a crash.
// Fail does nothing if err is nil or the request is not protected, and only logs once the handler has returned.
func Fail(ctx context.Context, err error) {
	rec, ok := recorderOf(ctx)
	switch {
	case !ok || err == nil:
	case rec.isIn(closed):
		rec.config.client.Log(rec.held.Grant().Address).ErrorContext(ctx, "hapax: work failed after its handler had returned, "+
			"which does not change the key's outcome")
	default:
		rec.fail(err)
	}
}

func (c *config) log(r *http.Request) *slog.Logger {
	return c.client.Logger().With("operation", c.operation, "method", r.Method, "path", r.URL.Path)
}

// An exchange is one request to which the middleware applies.
type exchange struct {
	*config
	route      route // the config's, but with an optional key for a method outside of Methods
	isOwn      bool  // the method is one of Methods, or the route is a webhook that checks signatures
	next       http.Handler
	w          http.ResponseWriter
	r          *http.Request
	body       []byte
	address    wire.Address // its key is empty until the middleware or a node has found it
	callerName *string      // nil with OneCaller
	sent       time.Time    // what the function of FirstSent has found
	granted    *wire.Claim  // from a grant until its lease has begun
}

// serve runs the handler and returns nil, or returns the refusal or replay to send instead.
func (e *exchange) serve() *wire.Response {
	if isGRPC(e.r) && !e.checksSignatures() { // Any sender can choose the type.
		return e.serveGRPC()
	}
	_, nested := RunFrom(e.r.Context())
	if nested && !e.isOwn && !e.checksSignatures() {
		e.pass() // The outer middleware honours the key of a method that is not this one's own.
		return nil
	}
	if nested {
		e.log(e.r).Error("hapax: " + errNested.Error())
		Fail(e.r.Context(), errNested) // Not a release: the outer one's handler may have had an effect already.
		return misconfigured()
	}

	if e.key.find != nil {
		if refusal := e.loadBody(); refusal != nil {
			return refusal
		}
	}
	if !e.findKey() {
		return e.serveWithoutKey()
	}

	tenant, caller, refusal := e.tenantOf(e.r)
	if refusal != nil {
		return refusal
	}
	e.address.Tenant, e.address.Operation, e.callerName = tenant, e.operation, caller

	// Nothing is decided about a key before its request is authenticated.
	if refusal := e.loadVerifiedBody(); refusal != nil {
		return refusal
	}
	return e.protect()
}

func (e *exchange) serveGRPC() *wire.Response {
	isPresent := func(name string) bool { return len(e.r.Header.Values(name)) > 0 }
	if isPresent(defaultKeyHeader) || slices.ContainsFunc(e.key.headers, isPresent) {
		e.client.WarnOnce(e.operation, "a gRPC call with a key is refused: use Execute in its handler, and exempt it")
		return unprotectable()
	}
	e.pass()
	return nil
}

func (e *exchange) serveWithoutKey() *wire.Response {
	if e.route.Required {
		return noKey(cmp.Or(e.key.header, "key"))
	}
	if e.verify != nil { // The handler relies on it.
		if refusal := e.loadVerifiedBody(); refusal != nil {
			return refusal
		}
	}
	e.pass()
	return nil
}

// loadBody sets e.body unless it is set, or returns the refusal.
func (e *exchange) loadBody() (refusal *wire.Response) {
	if e.body == nil {
		e.body, refusal = e.readBody(e.r)
	}
	return refusal
}

func (e *exchange) loadVerifiedBody() *wire.Response {
	if refusal := e.loadBody(); refusal != nil || e.verify == nil {
		return refusal
	}
	r := withBody(e.r.Context(), e.r, e.body)
	defer removeUploads(r, e.r)
	if !e.verify(r, e.body) {
		return unverified()
	}
	return nil
}

// ask calls an optional function of the application, which may read the body.
func (e *exchange) ask(f func(*http.Request) string) string {
	if f == nil {
		return ""
	}
	r := withBody(e.r.Context(), e.r, e.body)
	defer removeUploads(r, e.r)
	return f(r)
}

// pass runs the handler without protection.
func (e *exchange) pass() {
	r := e.r
	if e.body != nil {
		r = withBody(r.Context(), r, e.body)
		defer removeUploads(r, e.r)
	}
	pass(e.next, e.w, r)
}
