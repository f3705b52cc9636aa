package hapaxhttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

var (
	bg        = context.Background()
	errBroken = errors.New("broken")
)

func protect(c *hapax.Client, handler http.HandlerFunc, opts ...Option) http.Handler {
	return Middleware(c, append([]Option{OneCaller()}, opts...)...)(handler)
}

var exemptAll = Exempt(func(*http.Request) bool { return true })

func echo(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }

func crash(_ http.ResponseWriter, r *http.Request) { Fail(r.Context(), errBroken) }

// post sends a request with the key "k", and further headers as names and values.
func post(handler http.Handler, target, body string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, target, strings.NewReader(body))
	r.Header.Set("Idempotency-Key", "k")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	handler.ServeHTTP(w, r)
	return w
}

// postOverTCP is post through a real server.
func postOverTCP(t *testing.T, handler http.Handler) *http.Response {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	r, err := http.NewRequest(http.MethodPost, server.URL, nil)
	testkit.Is(t, err, nil)
	r.Header.Set("Idempotency-Key", "k")
	response, err := server.Client().Do(r)
	testkit.Is(t, err, nil)
	t.Cleanup(func() { response.Body.Close() })
	return response
}

func readAll(r io.Reader) string {
	data, err := io.ReadAll(r)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

func state(t *testing.T, c *hapax.Client) hapax.State {
	t.Helper()
	record, err := c.Get(bg, hapax.Address{Operation: "http", Key: "k"}, hapax.GetParams{Wait: 5 * time.Second})
	testkit.Is(t, err, nil)
	return record.State
}

func TestHowAHandlerEnds(t *testing.T) {
	errBusy, nothing := errors.New("busy"), hapax.NothingHappened("closed")
	panics := func(value any) http.HandlerFunc { return func(http.ResponseWriter, *http.Request) { panic(value) } }
	fails := func(status int, errs ...error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			for _, err := range errs {
				Fail(r.Context(), err)
			}
			w.WriteHeader(status)
		}
	}
	recovers := func(status int, before http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			defer func() { http.Error(w, fmt.Sprint(recover()), status) }()
			before(w, r)
			var ledger map[string]int
			ledger["k"]++
		}
	}
	both := func(first, second http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			first(w, r)
			second(w, r)
		}
	}
	apologizes := func(w http.ResponseWriter, _ *http.Request) {
		defer func() { fmt.Fprint(w, recover()) }()
		panic("sorry")
	}
	success := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(outcomeHeader, "success") }
	short := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") }
	for name, test := range map[string]struct {
		handler http.HandlerFunc
		state   hapax.State
		panic   any
	}{
		"panic":                    {panics("text"), hapax.StateInDoubt, "text"},
		"abort":                    {panics(http.ErrAbortHandler), hapax.StateInDoubt, http.ErrAbortHandler},
		"goexit":                   {func(http.ResponseWriter, *http.Request) { runtime.Goexit() }, hapax.StateInDoubt, nil},
		"retryable panic":          {panics(errBusy), hapax.StateOpen, errBusy},
		"recovered inside as 500":  {recovers(500, panics("text")), hapax.StateInDoubt, nil},
		"recovered inside as 503":  {recovers(503, panics("text")), hapax.StateInDoubt, nil},
		"recovered inside as 402":  {recovers(402, panics("text")), hapax.StateCompleted, nil},
		"recovered after a status": {recovers(500, fails(201)), hapax.StateInDoubt, nil},
		"recovered inside as 302":  {recovers(302, panics("text")), hapax.StateInDoubt, nil},
		"recovered as a body":      {apologizes, hapax.StateInDoubt, nil},
		"recovered with outcome":   {recovers(202, success), hapax.StateCompleted, nil},
		"recovered late as 402":    {recovers(402, fails(201)), hapax.StateInDoubt, nil},
		"late retryable panic":     {both(fails(201), panics(errBusy)), hapax.StateInDoubt, errBusy},
		"late nothing happened":    {both(fails(201), fails(500, nothing)), hapax.StateInDoubt, nil},
		"retryable with outcome":   {both(success, fails(202, errBusy)), hapax.StateCompleted, nil},
		"outcome, then a panic":    {both(success, panics(errBroken)), hapax.StateInDoubt, errBroken},
		"deliberate 500":           {fails(500, nil), hapax.StateInDoubt, nil},
		"failed with 429":          {fails(429, errBroken), hapax.StateInDoubt, nil},
		"failed retryably":         {fails(500, errBusy), hapax.StateOpen, nil},
		"nothing happened":         {fails(500, nothing), hapax.StateOpen, nil},
		"failed in two ways":       {fails(500, errBroken, nothing), hapax.StateInDoubt, nil},
		"failed commit":            {both(fails(201), fails(500)), hapax.StateInDoubt, nil},
		"failed commit as 409":     {both(fails(201), fails(409)), hapax.StateInDoubt, nil},
		"success after a 401":      {both(challenge, fails(201)), hapax.StateInDoubt, nil},
		"success after a 400":      {both(fails(400), fails(201)), hapax.StateInDoubt, nil},
		"a second refusal":         {both(challenge, fails(500)), hapax.StateOpen, nil},
		"a second success":         {both(fails(201), fails(200)), hapax.StateCompleted, nil},
		"joined with a success":    {fails(500, errors.Join(nil, nothing)), hapax.StateInDoubt, nil},
		"joined with retryable":    {fails(500, errors.Join(errBroken, errBusy)), hapax.StateInDoubt, nil},
		"shorter than announced":   {short, hapax.StateInDoubt, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := testkit.Client(t, hapax.Config{})
			handler := protect(c, test.handler, Retryable(func(err error) bool { return errors.Is(err, errBusy) }))
			testkit.Equal(t, testkit.Escape(func() { post(handler, "/", "") }), test.panic)
			testkit.Equal(t, state(t, c), test.state)
		})
	}
}

func TestTwoMiddlewares(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	inner := protect(c, echo, Operation("inner"))
	outer := protect(c, inner.ServeHTTP, Retryable(func(error) bool { return true }),
		Exempt(func(r *http.Request) bool { return r.URL.Path == "/own" }))
	testkit.Equal(t, post(outer, "/own", "order").Body.String(), "order")
	testkit.Equal(t, post(outer, "/own", "order").Header().Get("Idempotent-Replayed"), "true")
	testkit.Equal(t, state(t, c), hapax.StateAbsent)

	releases := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(outcomeHeader, "release") }
	post(protect(c, protect(c, releases, exemptAll).ServeHTTP), "/", "")
	testkit.Equal(t, state(t, c), hapax.StateOpen)

	post(protect(c, protect(c, releases, Methods("PUT")).ServeHTTP), "/", "")
	testkit.Equal(t, state(t, c), hapax.StateOpen)

	testkit.Equal(t, post(outer, "/both", "order").Code, http.StatusInternalServerError)
	testkit.Equal(t, state(t, c), hapax.StateInDoubt)
}

func TestFunctionsAndHandlerAllReadTheBody(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	body := func(r *http.Request) string { return readAll(r.Body) }
	handler := protect(c, func(w http.ResponseWriter, r *http.Request) {
		run, _ := RunFrom(r.Context())
		testkit.Is(t, run.Checkpoint(r.Context(), 2), nil)
		record, err := c.Get(bg, run.Address(), hapax.GetParams{})
		testkit.Is(t, err, nil)
		testkit.Equal(t, record.Token, run.Token())
		fmt.Fprintln(w, record.Key, record.Label, record.Value, run.Value(), body(r))
	}, Value(body), Label(body), KeyFunc(func(_ *http.Request, body []byte) string { return "\xff" + string(body) }))
	testkit.Equal(t, post(handler, "/", "1.25EUR").Body.String(), "\xff1.25EUR 1.25EUR 1.25EUR 1.25EUR 1.25EUR\n")

	none := KeyFunc(func(*http.Request, []byte) string { return "" })
	testkit.Equal(t, post(protect(c, echo, none), "/", "order").Code, http.StatusBadRequest)
	optional := protect(testkit.Client(t, hapax.Config{}), echo, none, Required(false))
	testkit.Equal(t, post(optional, "/", "order").Body.String(), "order")
	testkit.Equal(t, post(optional, "/", "order").Header().Get("Idempotent-Replayed"), "true") // by its Idempotency-Key
}

func TestBodiesThatOuterHandlersTouched(t *testing.T) {
	handler := protect(testkit.Client(t, hapax.Config{}), echo)
	parses := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.FormValue("token")
		handler.ServeHTTP(w, r)
	})
	testkit.Equal(t, post(parses, "/", "amount=1", "Content-Type", "application/x-www-form-urlencoded").Code, http.StatusBadRequest)
	testkit.Equal(t, post(http.MaxBytesHandler(handler, 2), "/", "order").Code, http.StatusRequestEntityTooLarge)
	for _, test := range []struct{ length, read int64 }{{-1, 5}, {5, 4}} {
		reads := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.ContentLength = test.length
			io.CopyN(io.Discard, r.Body, test.read)
			handler.ServeHTTP(w, r)
		})
		testkit.Equal(t, post(reads, "/", "order").Code, http.StatusBadRequest)
	}
}

func TestUploadsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	files := func() int {
		entries, err := os.ReadDir(dir)
		testkit.Is(t, err, nil)
		return len(entries)
	}
	handler := protect(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, r *http.Request) {
		testkit.Is(t, r.ParseMultipartForm(0), nil)
		fmt.Fprint(w, files())
	})
	form := "--b\r\nContent-Disposition: form-data; name=a; filename=a\r\n\r\ninvoice\r\n--b--\r\n"
	testkit.Equal(t, post(handler, "/", form, "Content-Type", "multipart/form-data; boundary=b").Body.String(), "1")
	testkit.Equal(t, files(), 0)
}

func TestTheTargetIsAsSent(t *testing.T) {
	handler := protect(testkit.Client(t, hapax.Config{}), echo)
	testkit.Equal(t, post(http.StripPrefix("/eu", handler), "/eu/ü?a#1", "").Code, http.StatusOK)
	testkit.Equal(t, post(handler, "http://example.com/eu/%C3%BC?a%231", "").Header().Get("Idempotent-Replayed"), "true")
	testkit.Equal(t, post(http.StripPrefix("/us", handler), "/us/ü?a#1", "").Code, http.StatusUnprocessableEntity)
	testkit.Equal(t, post(handler, "/eu/ü?a#2", "").Code, http.StatusUnprocessableEntity)
}

func TestHeadersOfOuterMiddlewareAreNotStored(t *testing.T) {
	handler := protect(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Add("Vary", "Accept")
		io.WriteString(w, "receipt")
	})
	outer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Origin")
		w.Header()["Access-Control-Allow-Origin"], w.Header()["Content-Encoding"] = r.Header["Origin"], r.Header["Accept-Encoding"]
		handler.ServeHTTP(w, r)
	})
	testkit.Equal(t, post(outer, "/", "", "Origin", "a", "Accept-Encoding", "gzip").Header().Get("Content-Encoding"), "gzip")
	replay := post(outer, "/", "").Header()
	testkit.Equal(t, replay["Vary"], []string{"Origin", "Accept"})
	testkit.Equal(t, replay.Get("Access-Control-Allow-Origin")+replay.Get("Content-Encoding"), "")
	testkit.Equal(t, replay.Get("Content-Type"), "text/plain; charset=utf-8")
}

func TestTheWriterBehavesAsThatOfNetHTTP(t *testing.T) {
	response := postOverTCP(t, protect(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, _ *http.Request) {
		control := http.NewResponseController(w)
		testkit.Equal(t, control.SetWriteDeadline(time.Time{}), nil)
		_, _, err := control.Hijack()
		testkit.Equal(t, errors.Is(err, http.ErrNotSupported), true)
		w.Header().Set("Trailer", "X-Sum")
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusCreated)
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, "receipt")
		w.Header().Set("X-Late", "1")
		w.Header().Set("X-Sum", "7")
	}))
	testkit.Equal(t, []any{response.StatusCode, readAll(response.Body), response.Header.Get("X-Late")}, []any{201, "receipt", ""})
	testkit.Equal(t, response.Trailer, http.Header{"X-Sum": {"7"}})
}

func TestAnUnprotectedHandlerCanHijack(t *testing.T) {
	response := postOverTCP(t, protect(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, _ *http.Request) {
		if conn, _, err := w.(http.Hijacker).Hijack(); err == nil {
			io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\nraw")
			conn.Close()
		}
	}, exemptAll))
	testkit.Equal(t, readAll(response.Body), "raw")
}

func TestAnOuterTimeoutDoesNotStopTheHandler(t *testing.T) {
	entered, timedOut := make(chan struct{}), make(chan struct{})
	handler := protect(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, r *http.Request) {
		close(entered)
		<-timedOut
		fmt.Fprint(w, r.Context().Err())
	})
	testkit.Equal(t, post(http.TimeoutHandler(handler, time.Millisecond, ""), "/", "").Code, http.StatusServiceUnavailable)
	<-entered
	close(timedOut)
	testkit.Equal(t, post(handler, "/", "").Body.String(), "<nil>")
}

func TestASlowBodyBecomesAStream(t *testing.T) {
	t.Parallel()
	c, received := testkit.Client(t, hapax.Config{}), make(chan struct{})
	response := postOverTCP(t, protect(c, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "first ")
		<-received
		io.WriteString(w, "second")
	}, func(c *config) { c.bufferTimeout = 0 }))
	close(received)
	testkit.Equal(t, readAll(response.Body), "first second")
	testkit.Equal(t, state(t, c), hapax.StateCompleted)
}

func TestAnOverdueHandlerLosesItsLeaseButItsResponseIsStored(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	post(protect(c, func(w http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		fmt.Fprint(w, context.Cause(r.Context()))
	}, func(c *config) { c.bufferTimeout, c.handlerTimeout = 0, 0 }), "/", "")
	testkit.Equal(t, post(protect(c, echo), "/", "").Body.String(), hapax.ErrLostLease.Error())
}

func TestAHandlerThatGivesUpOnALostLeaseLeavesDoubt(t *testing.T) {
	for status, want := range map[int]int{0: 500, 499: 499, 500: 500, 503: 503} {
		c := testkit.Client(t, hapax.Config{})
		handler := protect(c, func(w http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			if status != 0 {
				w.WriteHeader(status)
			}
		}, func(c *config) { c.handlerTimeout = 0 })
		testkit.Equal(t, post(handler, "/", "").Code, want)
		testkit.Equal(t, state(t, c), hapax.StateInDoubt)
	}
}

func TestOnlyAnOutageLetsARequestPass(t *testing.T) {
	t.Parallel()
	refuses := func(verb string, status int, reply string) string {
		return testkit.Proxy(t, func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Path == "/v1/"+verb && testkit.Refuse(w, status, reply)
		})
	}
	gap := testkit.NewRelay(t, func(*testkit.Call) *testkit.Answer {
		return testkit.Problem(503, "unavailable", true).With("field", "gap")
	})
	for name, test := range map[string]struct{ node, want string }{
		"gone":        {testkit.Gone(t), "ran"},
		"unavailable": {refuses("http/claim", 503, "unavailable"), "ran"},
		"overloaded":  {refuses("http/claim", 503, "overloaded"), `"reply":"unavailable"`},
		"forbidden":   {refuses("http/claim", 403, "forbidden"), `"reply":"forbidden"`},
		"a gap":       {gap.URL, `"reply":"unavailable"`},
		"no mark":     {refuses("renew", 503, "unavailable"), `"reply":"unavailable"`},
		"wants TLS":   {strings.Replace(testkit.Env(t, "HAPAX_SECURE_NODE"), "https", "http", 1), `"reply":"unavailable"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testkit.Client(t, hapax.Config{Nodes: []string{test.node}})
			markedApart := "ran" + strings.Repeat(" ", maxMarkingBody)
			got := post(protect(c, echo, PassWhenUnavailable(true)), "/", markedApart).Body.String()
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func TestARefusedEndIsACrash(t *testing.T) {
	proxy := testkit.Proxy(t, func(w http.ResponseWriter, r *http.Request) bool {
		return r.URL.Path == "/v1/http/end" && testkit.Refuse(w, http.StatusBadRequest, "invalid")
	})
	c := testkit.Client(t, hapax.Config{Nodes: []string{proxy}})
	testkit.Equal(t, post(protect(c, echo), "/", "order").Body.String(), "order")
	testkit.Equal(t, state(t, c), hapax.StateInDoubt)
}

func TestReconcile(t *testing.T) {
	c, opts := testkit.Client(t, hapax.Config{}), []Option{constantCaller("m-1"), KeepHeaders("X-Receipt")}
	handler := protect(c, crash, opts...)
	testkit.Equal(t, post(handler, "/", "").Code, http.StatusInternalServerError)
	lookup := func(_ context.Context, d hapax.Doubt) (*Response, error) {
		return &Response{Status: http.StatusCreated, Header: http.Header{"X-Receipt": {"7"}}, Body: []byte(d.Key)}, nil
	}
	if _, err := hapax.Reconcile(bg, c, "http", 0, lookup); err == nil {
		t.Error("hapax.Reconcile stores a Response as JSON")
	}
	counts, err := Reconcile(bg, c, "http", 0, lookup, opts...)
	testkit.Is(t, err, nil)
	testkit.Equal(t, counts, hapax.Counts{Completed: 1})
	replay := post(handler, "/", "")
	testkit.Equal(t, []any{replay.Code, replay.Header().Get("X-Receipt"), replay.Body.String()}, []any{201, "7", "k"})
}

func TestAFunctionSaysWhenARequestWasFirstSent(t *testing.T) {
	for _, c := range []struct {
		sent   time.Time
		status int
	}{{time.Now(), 200}, {time.Now().AddDate(-1, 0, 0), 410}, {time.Now().Add(time.Hour), 400}, {time.Time{}, 400}} {
		sent := FirstSent(func(*http.Request, []byte) time.Time { return c.sent })
		handler := protect(testkit.Client(t, hapax.Config{}), echo, sent, FirstSentFrom("key"))
		testkit.Equal(t, post(handler, "/", "body").Code, c.status)
	}
}
