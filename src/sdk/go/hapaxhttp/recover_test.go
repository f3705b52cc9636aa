package hapaxhttp

import (
	"net/http"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

// findsCharge is the lookup of the route for charges.
var findsCharge = Recover(0, func(*http.Request, hapax.Doubt) (*Response, error) { return JSON(201, []byte(`"charge"`)), nil })

func TestRecoverDoesNotStartOnMoreThanOneRoute(t *testing.T) {
	own, handler := Operation("charges"), http.HandlerFunc(echo)
	for name, start := range map[string]func(*hapax.Client){
		"the default operation": func(c *hapax.Client) { protect(c, echo, findsCharge) },
		"around a router":       func(c *hapax.Client) { Middleware(c, OneCaller(), own, findsCharge)(http.NewServeMux()) },
		"around its method":     func(c *hapax.Client) { protect(c, http.NewServeMux().ServeHTTP, own, findsCharge) },
		"another's operation":   func(c *hapax.Client) { protect(c, echo, own); protect(c, echo, own, findsCharge) },
		"shared later":          func(c *hapax.Client) { protect(c, echo, own, findsCharge); protect(c, echo, own) },
		"two handlers": func(c *hapax.Client) {
			once := Middleware(c, OneCaller(), own, findsCharge)
			once(handler)
			once(handler)
		},
	} {
		c := testkit.Client(t, hapax.Config{})
		testkit.Equal(t, []any{name, testkit.Escape(func() { start(c) }) != nil}, []any{name, true})
	}
}

func TestRecoverDoesNotJudgeTheRoutesOfAHiddenRouter(t *testing.T) {
	for name, refund := range map[string]http.HandlerFunc{
		"a status": answer(http.StatusBadGateway),
		"Fail":     crash,
		"a panic":  func(http.ResponseWriter, *http.Request) { panic("broken") },
	} {
		var log testkit.Log
		mux := http.NewServeMux()
		mux.HandleFunc("POST /refunds", refund)
		logged := func(w http.ResponseWriter, r *http.Request) { mux.ServeHTTP(w, r) }
		handler := protect(testkit.Client(t, hapax.Config{Logger: log.Logger()}), logged, Operation("payments"), findsCharge)
		testkit.Escape(func() { post(handler, "/refunds", "") })
		testkit.Equal(t, []any{name, post(handler, "/refunds", "").Code, log.Count("one route") > 0}, []any{name, 500, true})
	}
}

func TestARouteWithRecoverCanBeBuiltAgain(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	post(protect(c, crash, Operation("charges"), findsCharge), "/", "")
	once := Middleware(c, OneCaller(), Operation("charges"), findsCharge)
	for range 2 { // Some routers apply their middleware for each request.
		testkit.Equal(t, post(once(http.HandlerFunc(crash)), "/", "").Body.String(), `"charge"`)
	}
}

func TestRecoverDoesNotJudgeAnotherMethod(t *testing.T) {
	handler := protect(testkit.Client(t, hapax.Config{}), crash, Operation("charges"), findsCharge)
	refunds := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Method = http.MethodDelete
		handler.ServeHTTP(w, r)
	})
	testkit.Equal(t, []int{post(refunds, "/", "").Code, post(refunds, "/", "").Code}, []int{500, 409})
}
