package hapaxhttp_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hapax"
	"hapax/hapaxhttp"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

type payment struct{ Number int32 }

var errBank = errors.New("the bank has failed")

// routeTo returns a function that posts a body with the key "k" to a protected handler, as the caller m-1.
func routeTo(client *hapax.Client, handler http.HandlerFunc, opts ...hapaxhttp.Option) func(body string) *httptest.ResponseRecorder {
	return posting(hapaxhttp.Middleware(client, append(opts, hapaxhttp.Caller(func(*http.Request) string { return "m-1" }))...)(handler))
}

func posting(protected http.Handler) func(body string) *httptest.ResponseRecorder {
	return func(body string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodPost, "/pay", strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Idempotency-Key", "k")
		protected.ServeHTTP(w, r)
		return w
	}
}

func TestAClientGets409UntilAWorkerHasFinishedTheFlow(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]func(http.ResponseWriter){
		"an error":  func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
		"a success": func(w http.ResponseWriter) { fmt.Fprint(w, "sorry") },
		"a stream": func(w http.ResponseWriter) {
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, "sorry")
		},
		"a panic": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tenant := wire.Nonce()
			client := testkit.Client(t, hapax.Config{Tenant: tenant})
			var effects, requests atomic.Int32
			flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, p payment) (string, error) {
				_, err := run.Step(ctx, "first", func(context.Context, string) (int32, error) { return effects.Add(1), nil })
				if run.Attempt() == 1 && answer == nil {
					panic("bug")
				}
				if run.Attempt() == 1 {
					return "", errBank
				}
				return fmt.Sprint(run.Caller(), " paid ", p.Number), err
			})
			post := routeTo(client, func(w http.ResponseWriter, r *http.Request) {
				defer func() { _ = recover() }()
				done, err := flow.ExecuteInRequest(r.Context(), payment{requests.Add(1)})
				if err != nil {
					answer(w)
					return
				}
				fmt.Fprint(w, done.Value)
			}, hapaxhttp.OnlyFlows())

			first := post("a")
			testkit.Equal(t, []any{first.Code, first.Header().Get("Retry-After")}, []any{409, "1"})
			testkit.Equal(t, strings.Contains(first.Body.String(), "sorry"), false)
			if answer != nil {
				testkit.Equal(t, post("b").Code, http.StatusUnprocessableEntity)
			}
			testkit.Serve(t, flow)
			testkit.Await(t, client, hapax.Address{Tenant: tenant + "/m-1", Operation: "pay", Key: "k"}, testkit.IsCompleted)
			testkit.Equal(t, []any{post("a").Body.String(), post("a").Body.String()}, []any{"m-1 paid 1", "m-1 paid 1"})
			testkit.Equal(t, effects.Load(), 1)
		})
	}
}

func TestAFlowInDoubtWithItsOwnKeyGivesALongerRetryAfter(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ payment) (int, error) {
		return run.Step(ctx, "mail", func(context.Context, string) (int, error) { return 0, errBank })
	})
	handler := func(_ http.ResponseWriter, r *http.Request) { flow.Execute(r.Context(), "own", payment{1}) }
	post := routeTo(client, handler, hapaxhttp.OnlyFlows())
	for range 2 {
		w := post("a")
		testkit.Equal(t, []any{w.Code, w.Header().Get("Retry-After"), strings.Contains(w.Body.String(), "bank")}, []any{409, "60", false})
	}
}

func TestAFailureOutsideTheFlowLeavesNoDoubt(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	var effects, requests int
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ payment) (int, error) {
		return run.Step(ctx, "first", func(context.Context, string) (int, error) { effects++; return effects, nil })
	})
	post := routeTo(client, func(w http.ResponseWriter, r *http.Request) {
		_, err := flow.ExecuteInRequest(r.Context(), payment{1})
		testkit.Equal(t, err, nil)
		switch requests++; requests {
		case 1:
			panic("bug")
		case 2:
			hapaxhttp.Fail(r.Context(), errBank)
		case 3:
			w.WriteHeader(http.StatusBadGateway)
		}
	}, hapaxhttp.OnlyFlows())
	testkit.Equal[any](t, testkit.Escape(func() { post("a") }), "bug")
	testkit.Equal(t, []int{post("a").Code, post("a").Code, post("a").Code, post("a").Code}, []int{500, 502, 200, 200})
	testkit.Equal(t, []int{requests, effects}, []int{4, 1})
}

func TestAFlowTakesTheKeyOfARequestOnlyOnceAndOnlyWithTheOption(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	flow := hapax.NewFlow(client, "pay", func(context.Context, *hapax.FlowRun, payment) (int, error) { return 1, nil })
	twice := func(w http.ResponseWriter, r *http.Request) {
		for range 2 {
			_, err := flow.ExecuteInRequest(r.Context(), payment{1})
			fmt.Fprintln(w, err)
		}
	}
	testkit.Equal(t, strings.Count(routeTo(client, twice, hapaxhttp.Operation("other"))("a").Body.String(), "a route with OnlyFlows"), 2)
	errs := routeTo(client, twice, hapaxhttp.OnlyFlows())("a").Body.String()
	testkit.Equal(t, strings.HasPrefix(errs, "<nil>\nhapax: invalid: a second"), true)

	for _, opts := range [][]hapaxhttp.Option{{hapaxhttp.OnlyFlows(), hapaxhttp.RepeatWithin(time.Hour)}, {hapaxhttp.RepeatWithin(0)}} {
		_, err := hapaxhttp.New(client, append(opts, hapaxhttp.OneCaller())...)
		testkit.Equal(t, strings.Contains(fmt.Sprint(err), "RepeatWithin"), true)
	}
}

func TestAHandlerWithAWindowRunsAgainWithTheSameKey(t *testing.T) {
	t.Parallel()
	var keys []string
	post := routeTo(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, r *http.Request) {
		run, _ := hapaxhttp.RunFrom(r.Context())
		switch keys = append(keys, run.StepKey()); len(keys) {
		case 1:
			hapaxhttp.Fail(r.Context(), errBank)
		case 2:
			w.WriteHeader(http.StatusBadGateway)
		}
	}, hapaxhttp.RepeatWithin(time.Hour))
	testkit.Equal(t, []int{post("a").Code, post("a").Code, post("a").Code, post("a").Code}, []int{500, 502, 200, 200})
	testkit.Equal(t, []any{keys, len(keys[0])}, []any{[]string{keys[0], keys[0], keys[0]}, 36})
}

func TestAHandlerThatGivesUpOnItsFlowHasNoLastWord(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	begun, charged := make(chan struct{}), make(chan struct{})
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ payment) (int, error) {
		return run.Step(ctx, "psp", func(context.Context, string) (int, error) { close(begun); <-charged; return 1, nil })
	})
	requests := 0
	post := routeTo(client, func(w http.ResponseWriter, r *http.Request) {
		switch requests++; requests {
		case 1:
			go flow.ExecuteInRequest(r.Context(), payment{1})
			<-begun
		case 2: // Its context ends while it waits for the first attempt.
			ctx, cancel := context.WithTimeout(r.Context(), 50*time.Millisecond)
			defer cancel()
			flow.ExecuteInRequest(ctx, payment{1})
		default:
			_, err := flow.ExecuteInRequest(r.Context(), payment{1})
			testkit.Is(t, err, nil)
			return
		}
		w.WriteHeader(http.StatusPaymentRequired)
	}, hapaxhttp.OnlyFlows())

	codes := []int{post("a").Code, post("a").Code}
	close(charged)
	testkit.Equal(t, append(codes, post("a").Code), []int{409, 409, 200})
}

func TestAFlowWhoseEndIsNotRecordedLeavesItsHandlerNoLastWord(t *testing.T) {
	t.Parallel()
	var isEnding atomic.Bool
	proxy := testkit.Proxy(t, func(w http.ResponseWriter, _ *http.Request) bool {
		return isEnding.Swap(false) && testkit.Refuse(w, http.StatusForbidden, "forbidden")
	})
	client := testkit.Client(t, hapax.Config{Nodes: []string{proxy}})
	flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ payment) (bool, error) {
		return run.Step(ctx, "psp", func(context.Context, string) (bool, error) { return isEnding.Swap(true), nil })
	})
	post := routeTo(client, func(w http.ResponseWriter, r *http.Request) {
		_, err := flow.ExecuteInRequest(r.Context(), payment{1})
		testkit.Is(t, err, hapax.ErrUnrecorded)
		w.WriteHeader(http.StatusPaymentRequired)
	}, hapaxhttp.OnlyFlows())
	testkit.Equal(t, post("a").Code, http.StatusConflict)
}
