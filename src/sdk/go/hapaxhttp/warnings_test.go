package hapaxhttp

import (
	"context"
	"net/http"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

func signed(r *http.Request, body []byte) bool {
	return r.Header.Get("X-Signature") == "of "+string(body)
}

func TestNotToChooseStrictIsLoggedOnce(t *testing.T) {
	var log testkit.Log
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	warnedOfStrict.Store(false)
	protect(c, echo, Strict(false))
	protect(c, echo, Strict(true))
	testkit.Equal(t, log.Count("Strict is not set"), 0)
	protect(c, echo)
	protect(c, echo, Operation("other"))
	testkit.Equal(t, log.Count("Strict is not set"), 1)
}

func TestAWebhookThatRecoversWithoutVerifyIsLogged(t *testing.T) {
	var log testkit.Log
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	recovers := Recover(0, func(*http.Request, hapax.Doubt) (*Response, error) { return nil, nil })
	protect(c, echo, recovers)
	protect(c, echo, recovers, Webhook(Stripe, InDoubtOnFailure), Operation("a"), Verify(signed))
	testkit.Equal(t, log.Count("no Verify"), 0)
	protect(c, echo, recovers, Webhook(Stripe, InDoubtOnFailure), Operation("b"))
	testkit.Equal(t, log.Count("no Verify"), 1)
}

func TestAWarningOfTheNodeIsLoggedOnce(t *testing.T) {
	var log testkit.Log
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	handler := protect(c, echo, Strict(true), Webhook(Stripe, RetryOnFailure), Operation("hooks"))
	for _, path := range []string{"/a", "/b", "/b"} {
		post(handler, path, `{"id":"evt_1"}`)
	}
	testkit.Equal(t, log.Count("another path"), 1)
}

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
