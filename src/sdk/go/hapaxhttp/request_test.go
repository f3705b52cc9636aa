package hapaxhttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

func TestVerifyAlsoGuardsARequestWithoutAKey(t *testing.T) {
	handler := protect(testkit.Client(t, hapax.Config{}), echo, Required(false), KeyFrom("header:X-Id"), Verify(signed))
	testkit.Equal(t, post(handler, "/", "event").Code, http.StatusBadRequest)
	testkit.Equal(t, post(handler, "/", "event", "X-Signature", "of event").Body.String(), "event")
}

func TestARequestThatCallsItselfGRPCDoesNotEvadeVerify(t *testing.T) {
	handler := protect(testkit.Client(t, hapax.Config{}), echo, Verify(signed))
	overHTTP2 := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.ProtoMajor = 2
		handler.ServeHTTP(w, r)
	})
	testkit.Equal(t, post(overHTTP2, "/", "event", "Content-Type", "application/grpc").Code, http.StatusBadRequest)
}

func TestGRPCWithAKeyIsRefused(t *testing.T) {
	var bank ledger
	handler := protect(testkit.Client(t, hapax.Config{}), bank.pay(echo), Exempt(func(r *http.Request) bool { return r.URL.Path == "/free" }))
	call := func(path string, hasKey bool) int {
		return post(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor = 2; !hasKey {
				r.Header.Del("Idempotency-Key")
			}
			handler.ServeHTTP(w, r)
		}), path, "", "Content-Type", "application/grpc").Code
	}
	testkit.Equal(t, []int{call("/", true), bank.effects}, []int{400, 0})
	testkit.Equal(t, []int{call("/", false), call("/free", true), bank.effects}, []int{200, 200, 2})
}

func TestAFunctionFindsTheKeyOfALargeBody(t *testing.T) {
	first := KeyFunc(func(_ *http.Request, body []byte) string { return string(body[:1]) })
	handler := protect(testkit.Client(t, hapax.Config{}), func(http.ResponseWriter, *http.Request) {}, first, RequestBytes(maxBody+9))
	large := strings.Repeat("k", maxBody)
	testkit.Equal(t, post(handler, "/", large+"1").Code, http.StatusOK)
	testkit.Equal(t, post(handler, "/", large+"2").Code, http.StatusUnprocessableEntity)
	testkit.Equal(t, strings.Contains(post(handler, "/", large+large).Body.String(), "exceeds 1048585 bytes"), true)
}

func TestAPartOfAKeyThatIsNotTextIsRefused(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/{id}", protect(testkit.Client(t, hapax.Config{}), echo, KeyFromAll("path:id", "header:Idempotency-Key")))
	testkit.Equal(t, []int{post(mux, "/%C3%BC", "").Code, post(mux, "/%FF", "").Code}, []int{200, 400})
}

func TestTheFormatOfARefusal(t *testing.T) {
	full := testkit.NewRelay(t, func(*testkit.Call) *testkit.Answer {
		headers := [][2]string{{"content-type", "application/problem+json"}, {"retry-after", "7"}}
		refusal := map[string]any{"status": 429, "headers": headers, "body": []byte(`{"reply":"quota"}`)}
		return testkit.Problem(429, "quota", true).With("http", refusal)
	})
	c := testkit.Client(t, hapax.Config{Nodes: []string{full.URL}})
	document := []any{429, "application/problem+json", "7", `{"reply":"quota"}`}
	for _, test := range []struct {
		format func(Problem) *Response
		want   []any
	}{
		{func(p Problem) *Response { return JSON(503, p.Document) }, []any{503, "application/json", "7", `{"reply":"quota"}`}},
		{func(p Problem) *Response { return &Response{Status: 200, Body: []byte(p.Reply)} }, []any{429, "text/plain; charset=utf-8", "7", "quota"}},
		{func(Problem) *Response { return nil }, document},
		{func(Problem) *Response { panic("broken") }, document},
	} {
		w := post(protect(c, echo, Refusal(func(_ *http.Request, p Problem) *Response { return test.format(p) })), "/", "")
		testkit.Equal(t, []any{w.Code, w.Header().Get("Content-Type"), w.Header().Get("Retry-After"), w.Body.String()}, test.want)
	}
}

func TestOnlyAWebhookVerifiesASafeMethod(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	for want, opts := range map[int][]Option{200: {Verify(signed)}, 400: {Verify(signed), Webhook(Stripe), Operation("hooks")}} {
		w := httptest.NewRecorder()
		protect(c, echo, opts...).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		testkit.Equal(t, w.Code, want)
	}
}
