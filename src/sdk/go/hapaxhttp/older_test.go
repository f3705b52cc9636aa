package hapaxhttp

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

// olderClient returns a client whose calls of this verb meet the checks of a node of 0.2.0.
func olderClient(t *testing.T, verb string, log *testkit.Log) *hapax.Client {
	relay := testkit.NewRelay(t, func(call *testkit.Call) *testkit.Answer {
		if field := unknownToOlderNodes(call.Body); field != "" && call.Verb == verb {
			return testkit.Problem(http.StatusBadRequest, "invalid", true).With("field", field)
		}
		return call.Forward()
	})
	return testkit.Client(t, hapax.Config{Nodes: []string{relay.URL}, Logger: log.Logger()})
}

func unknownToOlderNodes(body map[string]any) string {
	for _, field := range strings.Fields("route.strict route.any_path route.keep_body http.body_sha256 http.parameters http.begun") {
		object, name, _ := strings.Cut(field, ".")
		members, _ := body[object].(map[string]any)
		if _, has := members[name]; has {
			return field
		}
	}
	route, _ := body["route"].(map[string]any)
	if _, isList := route["key_from"].([]any); isList {
		return "route.key_from"
	}
	if slices.Contains([]any{"adyen", "twilio", "svix"}, route["webhook"]) {
		return "route.webhook"
	}
	return ""
}

func TestAnOlderNodeGetsAClaimOnlyWithoutNewOptions(t *testing.T) {
	for _, opts := range [][]Option{
		{Strict(true), PassWhenUnavailable(true)},
		{KeyFromAll("header:Idempotency-Key", "json:/id")},
		{Webhook(Adyen, RetryOnFailure), Operation("hooks")},
	} {
		var log testkit.Log
		w := post(protect(olderClient(t, "claim", &log), echo, opts...), "/", `{"id":1}`)
		testkit.Equal(t, []any{w.Code, strings.Contains(w.Body.String(), `"reply":"version"`), log.Count("0.3.0")}, []any{503, true, 1})
	}

	plain := protect(olderClient(t, "claim", new(testkit.Log)), echo, Strict(false), KeyFromAll("json:/id"), RequestBytes(99), Wait(0))
	testkit.Equal(t, post(plain, "/", `{"id":1}`).Code, http.StatusOK)
}

func TestAnOlderNodeDoesNotJudgeAnEndLaxly(t *testing.T) {
	releases := Outcomes(map[int]Outcome{429: OutcomeRelease})
	hook := []Option{Webhook(Svix, InDoubtOnFailure), Operation("hooks"), AnyPath(true), KeyFromAll("header:Idempotency-Key", "json:/id")}
	for name, test := range map[string]struct {
		opts         []Option
		marks        bool
		first, retry int // 201 if the retry runs
	}{
		"strict":             {[]Option{Strict(true), releases}, false, 404, 409},
		"strict, success":    {[]Option{Strict(true)}, false, 200, 200},
		"strict, outcomes":   {[]Option{Strict(true), releases}, false, 429, 201},
		"own mark":           {nil, true, 404, 409},
		"own mark, declined": {nil, true, 402, 402},
		"new sender":         {hook, false, 400, 201},
		"own mark, webhook":  {hook, true, 400, 409},
	} {
		t.Run(name, func(t *testing.T) {
			var log testkit.Log
			c := olderClient(t, "end", &log)
			answer := func(status int) int {
				return post(protect(c, func(w http.ResponseWriter, r *http.Request) {
					if run, _ := RunFrom(r.Context()); test.marks {
						testkit.Is(t, run.Mark(r.Context()), nil)
					}
					w.WriteHeader(status)
				}, test.opts...), "/", `{"id":1}`).Code
			}
			answer(test.first)
			testkit.Equal(t, log.Count("0.3.0"), 1)
			testkit.Equal(t, answer(http.StatusCreated), test.retry)
		})
	}
}

func TestAnOlderNodeTakesAResolve(t *testing.T) {
	c := olderClient(t, "resolve", new(testkit.Log))
	post(protect(c, crash, Strict(true)), "/", "")
	declined := Recover(0, func(*http.Request, hapax.Doubt) (*Response, error) { return JSON(402, []byte("{}")), nil })
	testkit.Equal(t, post(protect(c, echo, Strict(true), declined), "/", "").Code, http.StatusPaymentRequired)
}
