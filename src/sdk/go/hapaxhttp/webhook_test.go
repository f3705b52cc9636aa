package hapaxhttp

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"runtime"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

const event = `{"id":"k"}`

func signed(r *http.Request, body []byte) bool {
	return r.Header.Get("X-Signature") == "of "+string(body)
}

func TestAnErrorWithAWebhooksSuccessLeavesDoubt(t *testing.T) {
	acknowledged := func(then http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusNoContent)
			then(w, r)
		}
	}
	streams := func(then http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			w.WriteHeader(http.StatusOK)
			then(w, r)
		}
	}
	panics := func(http.ResponseWriter, *http.Request) { panic("broken") }
	failsFirst := func(err error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			Fail(r.Context(), err)
			w.WriteHeader(http.StatusOK)
		}
	}
	for name, test := range map[string]struct {
		handler http.HandlerFunc
		want    hapax.State
	}{
		"Fail":                   {acknowledged(crash), hapax.StateInDoubt},
		"a second status":        {acknowledged(answer(500)), hapax.StateInDoubt},
		"a panic in a stream":    {streams(panics), hapax.StateInDoubt},
		"Goexit in a stream":     {streams(func(http.ResponseWriter, *http.Request) { runtime.Goexit() }), hapax.StateInDoubt},
		"a 2xx that is not sent": {acknowledged(panics), hapax.StateOpen},
		"before the 200":         {failsFirst(errBroken), hapax.StateInDoubt},
		"nothing happened":       {failsFirst(hapax.NothingHappened("closed")), hapax.StateInDoubt},
		"without a 2xx":          {crash, hapax.StateOpen},
	} {
		c := testkit.Client(t, hapax.Config{})
		handler := protect(c, test.handler, Webhook(Stripe, RetryOnFailure), Operation("hooks"), Verify(signed))
		testkit.Escape(func() { post(handler, "/", event, "X-Signature", "of "+event) })
		record, err := c.Get(bg, hapax.Address{Operation: "hooks", Key: "k"}, hapax.GetParams{})
		testkit.Is(t, err, nil)
		testkit.Equal(t, []any{name, record.State}, []any{name, test.want})
	}
}

func TestASignedEventRunsOnceAndAForgedOneNever(t *testing.T) {
	var bank ledger
	handler := protect(testkit.Client(t, hapax.Config{}), bank.pay(answer(409)), Webhook(GitHub), Operation("hooks"), Secret("right"))
	deliver := func(secret string) int {
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write([]byte(event))
		return post(handler, "/", event, "X-GitHub-Delivery", "k", "X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))).Code
	}
	testkit.Equal(t, []int{deliver("wrong"), bank.effects}, []int{400, 0})
	testkit.Equal(t, []int{deliver("right"), deliver("right"), bank.effects}, []int{409, 409, 1})
}
