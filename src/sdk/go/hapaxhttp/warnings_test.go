package hapaxhttp

import (
	"context"
	"net/http"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

func TestAnOptionalHeaderThatNoRequestHasHadIsLoggedOnce(t *testing.T) {
	var log testkit.Log
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	for _, name := range []string{"X-Request-Id", "X-Reqest-Id"} {
		handler := protect(c, echo, Required(false), KeyFrom("header:"+name))
		post(handler, "/", "", "X-Request-Id", "k")
		post(handler, "/", "")
	}
	testkit.Equal(t, []int{log.Count("x-request-id"), log.Count("x-reqest-id")}, []int{0, 1})
}

func TestAFailureAfterTheHandlerIsLogged(t *testing.T) {
	var log testkit.Log
	var ctx context.Context
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	post(protect(c, func(_ http.ResponseWriter, r *http.Request) { ctx = r.Context() }), "/", "")
	Fail(ctx, errBroken)
	testkit.Equal(t, log.Count("after its handler had returned"), 1)
}

func TestAWarningOfTheNodeIsLoggedOnce(t *testing.T) {
	var log testkit.Log
	relay := testkit.NewRelay(t, func(call *testkit.Call) *testkit.Answer { return call.Forward().With("warnings", []string{"look"}) })
	post(protect(testkit.Client(t, hapax.Config{Nodes: []string{relay.URL}, Logger: log.Logger()}), echo), "/", "")
	testkit.Equal(t, log.Count("hapax: look"), 1)
}
