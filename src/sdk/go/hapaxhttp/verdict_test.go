package hapaxhttp

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

func TestAnInnerTimeoutLeavesDoubt(t *testing.T) {
	c, done := testkit.Client(t, hapax.Config{}), make(chan struct{})
	defer close(done)
	timed := http.TimeoutHandler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-done }), time.Millisecond, "")
	testkit.Equal(t, post(protect(c, timed.ServeHTTP), "/", "").Code, http.StatusServiceUnavailable)
	testkit.Equal(t, state(t, c), hapax.StateInDoubt)
}

func TestAnUnsafeMethodIsProtectedIfItBringsAKey(t *testing.T) {
	for _, test := range []struct {
		method, target, body string
		runs                 int
	}{
		{"PUT", "/", `{"id":"k"}`, 1},
		{"MOVE", "/", `{"id":"k"}`, 1},
		{"GET", "/?_method=delete", `{"id":"k"}`, 1},
		{"PUT", "/", `{}`, 2},
		{"GET", "/", `{"id":"k"}`, 2},
		{"POST", "/", `{}`, 0},
	} {
		runs := 0
		count := func(http.ResponseWriter, *http.Request) { runs++ }
		handler := protect(testkit.Client(t, hapax.Config{}), count, KeyFrom("json:/id"))
		for range 2 {
			handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(test.method, test.target, strings.NewReader(test.body)))
		}
		if runs != test.runs {
			t.Errorf("%+v ran %d times", test, runs)
		}
	}
}

func TestOnlyTheRoutersOwnRefusalReleases(t *testing.T) {
	mux, inner := http.NewServeMux(), http.NewServeMux()
	mux.Handle("/v2/", inner)
	inner.HandleFunc("/v2/charges", http.NotFound)
	for path, want := range map[string]hapax.State{"/v1": hapax.StateOpen, "/v2/x": hapax.StateOpen, "/v2/charges": hapax.StateCompleted} {
		c := testkit.Client(t, hapax.Config{})
		testkit.Equal(t, post(Middleware(c, OneCaller())(mux), path, "").Code, http.StatusNotFound)
		testkit.Equal(t, state(t, c), want)
	}

	mux.HandleFunc("GET /read", echo)
	c := testkit.Client(t, hapax.Config{})
	testkit.Equal(t, post(Middleware(c, OneCaller())(mux), "/read", "").Code, http.StatusMethodNotAllowed)
	testkit.Equal(t, state(t, c), hapax.StateOpen)
}

// A ledger counts the effects of a handler.
type ledger struct{ effects int }

// pay returns a handler that has an effect, and then goes on with next.
func (l *ledger) pay(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l.effects++
		next(w, r)
	}
}

func answer(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

func challenge(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("WWW-Authenticate", "Bearer")
	w.WriteHeader(http.StatusUnauthorized)
}

func TestNoStatusRunsAHandlerAgain(t *testing.T) {
	for _, status := range []int{401, 403, 404, 408, 409, 413, 429, 500, 503} {
		var bank ledger
		handler := protect(testkit.Client(t, hapax.Config{}), bank.pay(answer(status)))
		post(handler, "/", "")
		post(handler, "/", "")
		testkit.Equal(t, []int{status, bank.effects}, []int{status, 1})
	}
}

func TestAChallengeReleasesOnlyBeforeTheHandlerHasCalledHapax(t *testing.T) {
	work := func(context.Context, *hapax.Run) (int, error) { return 7, nil }
	for name, test := range map[string]struct {
		call func(context.Context, *hapax.Client)
		runs int
	}{
		"nothing": {func(context.Context, *hapax.Client) {}, 2},
		"Execute": {func(ctx context.Context, c *hapax.Client) { hapax.Execute(ctx, c, "fee", "k", 1, work) }, 1},
		"Claim": {func(ctx context.Context, c *hapax.Client) {
			c.Claim(ctx, hapax.Address{Operation: "fee", Key: "k"}, hapax.ClaimParams{Request: 1})
		}, 1},
	} {
		var bank ledger
		c := testkit.Client(t, hapax.Config{})
		handler := protect(c, bank.pay(func(w http.ResponseWriter, r *http.Request) {
			test.call(r.Context(), c)
			challenge(w, r)
		}))
		post(handler, "/", "")
		post(handler, "/", "")
		testkit.Equal(t, []any{name, bank.effects}, []any{name, test.runs})
	}
}

func TestAKeyIsHonouredWhateverMethodsSays(t *testing.T) {
	for name, test := range map[string]struct {
		opts []Option
		key  bool
		runs int
	}{
		"with a key":             {nil, true, 1},
		"without one":            {nil, false, 2},
		"beside a key elsewhere": {[]Option{KeyFrom("json:/id"), Operation("orders")}, true, 1},
		"an object's changes":    {[]Option{KeyFrom("json:/id"), Operation("orders")}, false, 2},
		"exempt":                 {[]Option{Exempt(func(*http.Request) bool { return true })}, true, 2},
	} {
		var bank ledger
		handler := protect(testkit.Client(t, hapax.Config{}), bank.pay(echo), append(test.opts, Methods("POST"))...)
		for range 2 {
			r := httptest.NewRequest(http.MethodDelete, "/", strings.NewReader(`{"id":7}`))
			if test.key {
				r.Header.Set("Idempotency-Key", "k")
			}
			handler.ServeHTTP(httptest.NewRecorder(), r)
		}
		testkit.Equal(t, []any{name, bank.effects}, []any{name, test.runs})
	}
}

// A goneWriter's client has hung up.
type goneWriter struct{ http.ResponseWriter }

func (goneWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestHowAStreamEnds(t *testing.T) {
	for name, test := range map[string]struct {
		hangsUp bool
		then    http.HandlerFunc
		want    hapax.State
	}{
		"hang-up":                 {true, echo, hapax.StateInDoubt},
		"failure":                 {false, crash, hapax.StateInDoubt},
		"late error status":       {false, http.NotFound, hapax.StateInDoubt},
		"writer that can't flush": {false, func(w http.ResponseWriter, _ *http.Request) { http.NewResponseController(w).Flush() }, hapax.StateCompleted},
	} {
		t.Run(name, func(t *testing.T) {
			c := testkit.Client(t, hapax.Config{})
			handler := protect(c, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/event-stream")
				if _, err := io.WriteString(w, "data: start\n\n"); err == nil {
					test.then(w, r)
				}
			})
			post(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if test.hangsUp {
					w = goneWriter{w}
				}
				handler.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
			}), "/", "")
			testkit.Equal(t, state(t, c), test.want)
		})
	}
}

func TestALargeResponseThatIsShorterThanAnnouncedLeavesDoubt(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	post(protect(c, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "400000")
		w.Write(make([]byte, 300_000))
	}), "/", "")
	testkit.Equal(t, state(t, c), hapax.StateInDoubt)
}

func TestAnOverdueStreamKeepsItsLeaseUntilItsClientHangsUp(t *testing.T) {
	rec := &recorder{phase: sending}
	ctx, cancel := context.WithCancel(bg)
	gone, hangUp := context.WithCancel(bg)
	rec.onOverdue(gone, cancel) // It has no lease, so losing one would panic.
	testkit.Is(t, ctx.Err(), nil)
	hangUp()
	<-ctx.Done()
	testkit.Equal(t, rec.crash, "the response broke off")
}
