package hapaxgin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"unsafe"

	"github.com/gin-gonic/gin"
)

// Gin tells a middleware neither its engine nor the handlers of other routes, so this file reads them from unexported fields.

var errRecoverScope = errors.New("hapaxgin: Recover must be on one route with an Operation of its own: " +
	"pass its middleware to that route alone, and not to Use. " +
	"A new operation has new keys, so change it only once the route's retries have ended and its doubts are resolved")

var safeMethods = []string{http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}

type route struct {
	method, path string
	handlers     gin.HandlersChain
}

// checkRoutes returns an error if m does not protect what the engine of c has been set up to protect.
func (m *middleware) checkRoutes(c *gin.Context) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("hapaxgin: the routes cannot be checked, because Exempt panics or Gin %s is not supported: %v", gin.Version, p)
		}
	}()

	engine := *field[*gin.Engine](reflect.ValueOf(c), "engine")
	if engine == nil {
		return nil
	}
	isGlobal := slices.ContainsFunc(engine.Handlers, m.is)
	if isGlobal && m.protected.Recovers() {
		return errRecoverScope
	}

	var own *route
	for _, r := range routesOf(engine) {
		switch {
		case slices.ContainsFunc(r.handlers, m.is):
			if own != nil && m.protected.Recovers() && !own.isSame(r) {
				return errRecoverScope
			}
			own = &r
		case isGlobal && !slices.Contains(safeMethods, r.method) && !slices.ContainsFunc(r.handlers, m.isOfSameKind) && !m.exempts(c, r):
			return fmt.Errorf("hapaxgin: %s %s is not protected, because it or its group is declared before Use: "+
				"declare it later, or match it with hapaxhttp.Exempt", r.method, r.path)
		}
	}
	return nil
}

// isSame reports whether two routes differ only in their methods, as those of Any do.
func (r route) isSame(other route) bool {
	return r.path == other.path && identity(r.handlers.Last()) == identity(other.handlers.Last())
}

func (m *middleware) is(handler gin.HandlerFunc) bool {
	return identity(handler) == identity(m.handler)
}

func (m *middleware) isOfSameKind(handler gin.HandlerFunc) bool {
	return reflect.ValueOf(handler).Pointer() == reflect.ValueOf(m.handler).Pointer()
}

// exempts asks the option Exempt about a request whose path is the route's pattern.
func (m *middleware) exempts(c *gin.Context, r route) bool {
	probe := c.Copy()
	probe.Params = nil
	*field[string](reflect.ValueOf(probe), "fullPath") = r.path

	request := &http.Request{Method: r.method, URL: &url.URL{Path: r.path}, RequestURI: r.path, Header: http.Header{}, Body: http.NoBody}
	probe.Request = request.WithContext(context.WithValue(context.Background(), callKey{}, &call{gin: probe}))
	return m.protected.Exempts(probe.Request)
}

func routesOf(engine *gin.Engine) (routes []route) {
	var visit func(method string, node reflect.Value)
	visit = func(method string, node reflect.Value) {
		if handlers := *field[gin.HandlersChain](node, "handlers"); len(handlers) > 0 {
			routes = append(routes, route{method, *field[string](node, "fullPath"), handlers})
		}
		children := node.Elem().FieldByName("children")
		for i := range children.Len() {
			visit(method, children.Index(i))
		}
	}

	trees := reflect.ValueOf(engine).Elem().FieldByName("trees")
	for i := range trees.Len() {
		visit(trees.Index(i).FieldByName("method").String(), trees.Index(i).FieldByName("root"))
	}
	return routes
}

// field returns the address of a field of the struct that pointer refers to. It panics unless that is a T.
func field[T any](pointer reflect.Value, name string) *T {
	f := pointer.Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Interface().(*T)
}

// identity tells apart closures that have the same code.
func identity(handler gin.HandlerFunc) unsafe.Pointer {
	return *(*unsafe.Pointer)(unsafe.Pointer(&handler))
}
