package hapaxhttp

import (
	"context"
	"fmt"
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
	testkit.Equal(t, post(protect(c, timed.ServeHTTP, Strict(true)), "/", "").Code, http.StatusServiceUnavailable)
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
		handler := protect(testkit.Client(t, hapax.Config{}), count, Strict(true), KeyFrom("json:/id"))
		for range 2 {
			handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(test.method, test.target, strings.NewReader(test.body)))
		}
		if runs != test.runs {
			t.Errorf("%+v ran %d times", test, runs)
		}
	}
}

func TestOnlyTheRoutersOwn404Releases(t *testing.T) {
	mux, inner := http.NewServeMux(), http.NewServeMux()
	mux.Handle("/v2/", inner)
	inner.HandleFunc("/v2/charges", http.NotFound)
	for path, want := range map[string]hapax.State{"/v1": hapax.StateOpen, "/v2/x": hapax.StateOpen, "/v2/charges": hapax.StateCompleted} {
		c := testkit.Client(t, hapax.Config{})
		testkit.Equal(t, post(Middleware(c, OneCaller(), Strict(true))(mux), path, "").Code, http.StatusNotFound)
		testkit.Equal(t, state(t, c), want)
	}
}

// A goneWriter's client has hung up.
type goneWriter struct{ http.ResponseWriter }

func (goneWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestHowAStreamEnds(t *testing.T) {
	for name, test := range map[string]struct {
		strict, hangsUp bool
		then            http.HandlerFunc
		want            hapax.State
	}{
		"hang-up":                 {true, true, echo, hapax.StateInDoubt},
		"hang-up without strict":  {false, true, echo, hapax.StateCompleted},
		"failure":                 {false, false, crash, hapax.StateInDoubt},
		"late error status":       {false, false, http.NotFound, hapax.StateInDoubt},
		"writer that can't flush": {true, false, func(w http.ResponseWriter, _ *http.Request) { http.NewResponseController(w).Flush() }, hapax.StateCompleted},
	} {
		t.Run(name, func(t *testing.T) {
			c := testkit.Client(t, hapax.Config{})
			handler := protect(c, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/event-stream")
				if _, err := io.WriteString(w, "data: start\n\n"); err == nil {
					test.then(w, r)
				}
			}, Strict(test.strict))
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
	rec := &recorder{phase: sending, config: &config{route: route{Strict: true}}}
	ctx, cancel := context.WithCancel(bg)
	gone, hangUp := context.WithCancel(bg)
	rec.onOverdue(gone, cancel) // It has no lease, so losing one would panic.
	testkit.Is(t, ctx.Err(), nil)
	hangUp()
	<-ctx.Done()
	testkit.Equal(t, rec.crash, "the response broke off")
}

func TestACallerThatFmtPrinted(t *testing.T) {
	id := "m-1"
	type merchant struct{ ID *string }
	for _, test := range []struct {
		caller           string
		strict           bool
		status, warnings int
	}{
		{fmt.Sprint(&merchant{&id}), false, 400, 1},
		{fmt.Sprintf("%+v", merchant{&id}), false, 400, 1},
		{fmt.Sprint(&id), true, 400, 1},
		{fmt.Sprint(&id), false, 200, 1},
		{"&{m-1 1700000000}", true, 200, 1},
		{"%!s(<nil>)", false, 400, 0},
		{"0x" + strings.Repeat("c0", 20), true, 200, 0},
		{`{"id":1}`, true, 200, 0},
	} {
		var log testkit.Log
		handler := protect(testkit.Client(t, hapax.Config{Logger: log.Logger()}), echo, constantCaller(test.caller), Strict(test.strict))
		post(handler, "/", "")
		status := post(handler, "/", "").Code
		testkit.Equal(t, []any{test.caller, status, log.Count("from Caller")}, []any{test.caller, test.status, test.warnings})
	}
}
