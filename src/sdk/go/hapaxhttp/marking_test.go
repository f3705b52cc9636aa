package hapaxhttp

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

// marking returns a handler, its client and the verbs that it has sent. Its response is the state of the mark.
func marking(t *testing.T, handle func(*testkit.Call) *testkit.Answer, opts ...Option) (http.Handler, *hapax.Client, func() []string) {
	relay := testkit.NewRelay(t, func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "release" { // This time ends the repetition, which would outlive the test.
			return call.Forward().With("witness", map[string]any{"time_ms": 1 << 50})
		}
		return handle(call)
	})
	tenant := wire.Nonce()
	c := testkit.Client(t, hapax.Config{Tenant: tenant, Nodes: []string{relay.URL}})
	direct := testkit.Client(t, hapax.Config{Tenant: tenant})
	handler := protect(c, func(w http.ResponseWriter, r *http.Request) {
		run, _ := RunFrom(r.Context())
		if record, _ := direct.Get(bg, run.Address(), hapax.GetParams{}); record.Marked {
			w.Write([]byte("marked"))
		}
	}, opts...)
	return handler, c, relay.Verbs
}

func TestARequestIsTwoCalls(t *testing.T) {
	handler, _, verbs := marking(t, (*testkit.Call).Forward)
	testkit.Equal(t, post(handler, "/", "").Body.String(), "marked")
	testkit.Equal(t, verbs(), []string{"claim+mark", "end"})
}

func TestALargeRequestIsMarkedApart(t *testing.T) {
	handler, _, verbs := marking(t, (*testkit.Call).Forward)
	testkit.Equal(t, post(handler, "/", strings.Repeat("x", maxMarkingBody+1)).Body.String(), "marked")
	testkit.Equal(t, verbs(), []string{"claim", "renew+mark", "end"})
}

func TestADeliveryThatMayRunAgainIsNotMarked(t *testing.T) {
	handler, _, verbs := marking(t, (*testkit.Call).Forward, Operation("hooks"), Webhook(GitHub, RetryOnFailure),
		Verify(func(*http.Request, []byte) bool { return true }), KeyFrom("header:Idempotency-Key"))
	testkit.Equal(t, post(handler, "/", "").Body.String(), "")
	testkit.Equal(t, verbs(), []string{"claim", "end"})
}

func TestEveryClaimSaysWhetherItMarks(t *testing.T) {
	marks := make(chan any, 2)
	handler, _, _ := marking(t, func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "claim" {
			marks <- call.Body["mark"]
		}
		if call.Verb == "claim" && call.Number == 1 {
			return testkit.Problem(http.StatusConflict, "in_flight", true)
		}
		return call.Forward()
	})
	testkit.Equal(t, post(handler, "/", "").Body.String(), "marked")
	testkit.Equal(t, []any{<-marks, <-marks}, []any{true, false})
}

// losing loses the answer to the first claim with the mark, and answers its copy with this reply.
func losing(status int, reply string) func(*testkit.Call) *testkit.Answer {
	return func(call *testkit.Call) *testkit.Answer {
		if call.Verb == "claim" && call.Number == 2 {
			return testkit.Problem(status, reply, true)
		}
		if answer := call.Forward(); call.Verb != "claim" || call.Number != 1 {
			return answer
		}
		return nil
	}
}

func TestALostGrantIsGivenUp(t *testing.T) {
	handler, c, verbs := marking(t, losing(http.StatusForbidden, "forbidden"))
	testkit.Equal(t, post(handler, "/", "").Code, http.StatusServiceUnavailable)
	testkit.Is(t, c.Shutdown(bg), nil)
	testkit.Equal(t, verbs(), []string{"claim+mark", "claim+mark", "release+mark"})
	testkit.Equal(t, state(t, testkit.Client(t, hapax.Config{Tenant: (*wire.Client)(c).Tenant()})), hapax.StateOpen)
}

func TestTheDoubtOfALostGrantIsFreed(t *testing.T) {
	handler, _, _ := marking(t, losing(http.StatusConflict, "in_doubt"))
	testkit.Equal(t, post(handler, "/", "").Body.String(), "marked")
}

// The claim takes effect, but no answer arrives. Giving it up would vouch that nothing has happened.
func TestTheKeyOfAnUnprotectedRunIsNotReleased(t *testing.T) {
	for name, body := range map[string]string{"marked apart": strings.Repeat("x", maxMarkingBody+1), "marked within": ""} {
		t.Run(name, func(t *testing.T) {
			var isMute atomic.Bool
			relay := testkit.NewRelay(t, func(call *testkit.Call) *testkit.Answer {
				answer := call.Forward()
				if call.Verb == "release" {
					return answer.With("witness", map[string]any{"time_ms": 1 << 50})
				} else if isMute.Load() {
					return nil
				}
				return answer
			})
			tenant, runs := wire.Nonce(), 0
			c := testkit.Client(t, hapax.Config{Tenant: tenant, Nodes: []string{relay.URL}})
			count := func(http.ResponseWriter, *http.Request) { runs++ }
			handler := protect(c, count, PassWhenUnavailable(true))

			isMute.Store(true)
			testkit.Equal(t, post(handler, "/", body).Code, http.StatusOK)
			testkit.Is(t, c.Shutdown(bg), nil)

			post(protect(testkit.Client(t, hapax.Config{Tenant: tenant}), count, Wait(0)), "/", body)
			testkit.Equal(t, runs, 1)
		})
	}
}
