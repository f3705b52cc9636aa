package hapaxhttp

import (
	"errors"
	"net/http"
	"reflect"
	"regexp"
	"runtime"
	"sync"
)

// A lookup knows the work of one route. For another, it would store a wrong response, or release a key whose work has happened.
// So a middleware with Recover is refused wherever it would reach a second route.

var errRecoverScope = errors.New("the option Recover must be on one route with an Operation of its own: " +
	"wrap that route's handler in its own middleware, and exempt the route from any other. " +
	"A new operation has new keys, so change it only once the route's retries have ended and its doubts are resolved")

// routerMethod matches the names of the methods of well-known routers.
var routerMethod = regexp.MustCompile(`^(net/http\.\(\*ServeMux\)|github\.com/` +
	`(go-chi/chi|gin-gonic/gin|gorilla/mux|julienschmidt/httprouter|labstack/echo)(/v\d+)?\.\(\*(Mux|Engine|Router|Echo)\))\.`)

type operationKey struct{ tenant, operation string }

// A scope is what the middlewares of a client that have one operation know of each other.
type scope struct {
	mu        sync.Mutex
	recovers  bool
	hasServed bool // A middleware that is made later belongs to a new router, as in a reload or another test.
}

// joinScope returns an error if c shares its operation with another middleware, and one of them has Recover.
func (c *config) joinScope() error {
	found, isShared := c.client.Shared().LoadOrStore(operationKey{c.tenant, c.operation}, new(scope))
	c.scope = found.(*scope)

	c.scope.mu.Lock()
	defer c.scope.mu.Unlock()
	if isShared && !c.scope.hasServed && (c.scope.recovers || c.lookup != nil) {
		return errRecoverScope
	}
	c.scope.recovers, c.scope.hasServed = c.lookup != nil, false
	return nil
}

// checkWrapped returns an error if c has Recover, and next is a router or its second handler.
// Some routers wrap their handler again for each request.
func (c *config) checkWrapped(next http.Handler) error {
	if c.lookup == nil {
		return nil
	}
	name := nameOf(next)
	first := c.wrapped.Swap(&name)
	if routerMethod.MatchString(name) || first != nil && (*first != name || !c.hasServed.Load()) {
		return errRecoverScope
	}
	return nil
}

// noteRequest ends the start of a middleware.
func (c *config) noteRequest() {
	if !c.hasServed.Load() {
		c.hasServed.Store(true)
		c.scope.mu.Lock()
		defer c.scope.mu.Unlock()
		c.scope.hasServed = true
	}
}

// noteRouter finds a router that other middleware has hidden at the start. The handler's goroutine calls it.
func (c *config) noteRouter() {
	if c.lookup != nil && hasCaller(routerMethod.MatchString, nameOfFunc((*exchange).run)) {
		c.wrapsRouter.Store(true)
	}
}

func nameOf(handler http.Handler) string {
	if f, ok := handler.(http.HandlerFunc); ok {
		return nameOfFunc(f)
	}
	method, _ := reflect.TypeOf(handler).MethodByName("ServeHTTP")
	return nameOfFunc(method.Func.Interface())
}

func nameOfFunc(f any) string {
	return runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name()
}
