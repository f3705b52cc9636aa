// Package hapaxgin is the middleware of package hapaxhttp for Gin.
//
//	router.POST("/charges", authenticate, hapaxgin.Middleware(client, hapaxgin.Caller(merchant)), charge)
//
// It takes all options of hapaxhttp. hapaxhttp.Fail and hapaxhttp.RunFrom take the *gin.Context.
package hapaxgin

import (
	"context"
	"net/http"
	"sync"

	"github.com/gin-gonic/gin"

	"hapax"
	"hapax/hapaxhttp"
)

type callKey struct{}

// A call is one request on its way through the middleware.
type call struct {
	gin    *gin.Context
	writer *writer // nil unless the later handlers have run
}

// Middleware is like [New], but panics if the options are invalid.
func Middleware(client *hapax.Client, opts ...hapaxhttp.Option) gin.HandlerFunc {
	middleware, err := New(client, opts...)
	if err != nil {
		panic(err)
	}
	return middleware
}

// New returns a middleware that protects the handlers after it. [Caller] or hapaxhttp.OneCaller is required.
//
// At its first request, it checks the engine's routes. It refuses every request if the engine's Use has missed an unsafe route that
// is not exempt, or if hapaxhttp.Recover would judge more than one route.
func New(client *hapax.Client, opts ...hapaxhttp.Option) (gin.HandlerFunc, error) {
	protect, err := hapaxhttp.New(client, opts...)
	if err != nil {
		return nil, err
	}
	m := &middleware{protected: protect(http.HandlerFunc(runHandlers)).(protected)}
	m.handler = m.serve
	return m.handler, nil
}

// protected is the handler that a middleware of hapaxhttp returns.
type protected interface {
	http.Handler
	Recovers() bool
	Exempts(*http.Request) bool
	Refuse(http.ResponseWriter, *http.Request, error)
}

type middleware struct {
	protected protected
	handler   gin.HandlerFunc // serve, as the engine has it

	check   sync.Once
	problem error // of the routes
}

func (m *middleware) serve(c *gin.Context) {
	current := &call{gin: c}
	r := c.Request.Clone(context.WithValue(c.Request.Context(), callKey{}, current))
	for _, param := range c.Params {
		r.SetPathValue(param.Key, param.Value)
	}

	// Gin goes on with the chain unless it is aborted, also after a panic that an outer handler recovers from.
	isOver := false
	defer func() {
		if !isOver {
			c.Abort()
		}
	}()
	if m.check.Do(func() { m.problem = m.checkRoutes(c) }); m.problem != nil {
		m.protected.Refuse(c.Writer, r, m.problem)
		return
	}
	m.protected.ServeHTTP(c.Writer, r)

	isOver = current.writer != nil
	if isOver && current.writer.Written() {
		c.Writer.WriteHeaderNow()
	}
}

// Caller is hapaxhttp.Caller for a client that earlier handlers have noted in Gin's context.
func Caller[ID hapaxhttp.CallerID](identify func(*gin.Context) ID) hapaxhttp.Option {
	if identify == nil {
		return hapaxhttp.Caller[ID](nil)
	}
	return hapaxhttp.Caller(func(r *http.Request) ID { return identify(Context(r)) })
}

// Context returns Gin's context of the request that the function of an option gets. Read the body from r, not from the context.
func Context(r *http.Request) *gin.Context {
	return r.Context().Value(callKey{}).(*call).gin
}

func runHandlers(w http.ResponseWriter, r *http.Request) {
	current := r.Context().Value(callKey{}).(*call)
	c := current.gin
	outer := c.Writer
	original := c.Request
	defer func() { c.Writer = outer }()

	current.writer = newWriter(c, w, r)
	if _, hasRun := hapaxhttp.RunFrom(r.Context()); hasRun {
		defer func() { c.Request = original }() // The context of r ends with the run.
	} else {
		defer func() { original.MultipartForm = r.MultipartForm }() // net/http deletes the uploads of the original.
	}

	c.Writer = current.writer
	c.Request = r
	c.Next()
	current.writer.finish()
}
