package hapaxhttp_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hapax"
	"hapax/hapaxhttp"
	"hapax/internal/testkit"
)

// failsOnce returns a flow that fails once after its charge.
func failsOnce(client *hapax.Client) *hapax.Flow[payment, int] {
	return hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ payment) (int, error) {
		paid, err := run.Step(ctx, "psp", func(context.Context, string) (int, error) { return 1, nil })
		if run.Attempt() == 1 {
			return 0, errBank
		}
		return paid, err
	})
}

// earlyOnRetry returns a handler that leaves its second request to early, without calling the flow.
func earlyOnRetry(flow *hapax.Flow[payment, int], early http.HandlerFunc) http.HandlerFunc {
	requests := 0
	return func(w http.ResponseWriter, r *http.Request) {
		if requests++; requests == 2 {
			early(w, r)
		} else if _, err := flow.Execute(r.Context(), "order-1", payment{1}); err != nil {
			w.WriteHeader(http.StatusBadGateway)
		} else {
			w.WriteHeader(http.StatusCreated)
		}
	}
}

func responding(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

func failing(err error, status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		hapaxhttp.Fail(r.Context(), err)
		w.WriteHeader(status)
	}
}

func TestARetryThatDoesNotReachItsFlowIsHeldAgainstIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		early        http.HandlerFunc
		afterSuccess []int // what this request and the next get once the flow has succeeded
	}{
		"a refusal":                {responding(402), []int{410, 201}},
		"a success":                {responding(200), []int{200, 200}},
		"an error":                 {responding(500), []int{500, 201}},
		"a failure with a refusal": {failing(errBank, 402), []int{410, 201}},
		"a failure with a success": {failing(errBank, 200), []int{200, 201}},
		"nothing happened":         {failing(hapax.NothingHappened("no funds"), 402), []int{410, 201}},
		"no route":                 {http.NotFound, []int{410, 201}},
		"a panic":                  {func(http.ResponseWriter, *http.Request) { panic(errBank) }, []int{410, 201}},
		"a refusal of a stream": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			w.WriteHeader(402)
		}, []int{410, 201}},
	} {
		for _, hasSucceeded := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", hasSucceeded), func(t *testing.T) {
				t.Parallel()
				var log testkit.Log
				client := testkit.Client(t, hapax.Config{Logger: log.Logger()})
				flow := failsOnce(client)
				protected := hapaxhttp.Middleware(client, hapaxhttp.OneCaller(), hapaxhttp.OnlyFlows())(earlyOnRetry(flow, c.early))
				post := posting(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					defer func() {
						if recover() != nil {
							w.WriteHeader(402)
						}
					}()
					protected.ServeHTTP(w, r)
				}))

				testkit.Equal(t, post("a").Code, 409)
				want := []int{409, 201}
				if hasSucceeded {
					_, err := flow.Execute(t.Context(), "order-1", payment{1})
					testkit.Is(t, err, nil)
					want = c.afterSuccess
				}
				retry := post("a")
				testkit.Equal(t, []int{retry.Code, post("a").Code}, want)
				testkit.Equal(t, retry.Header().Get("Retry-After") != "", !hasSucceeded)
				testkit.Equal(t, log.Count("move the handler's checks") == 1, want[0] == 410)
			})
		}
	}
}

func TestAnotherRequestDoesNotTakeTheKeyOfAnUnfinishedFlow(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	flow := failsOnce(client)
	post := routeTo(client, func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength == 0 {
			w.WriteHeader(400)
			return
		}
		flow.ExecuteInRequest(r.Context(), payment{1})
		w.WriteHeader(201)
	}, hapaxhttp.OnlyFlows())
	testkit.Equal(t, []int{post("a").Code, post("").Code, post("a").Code}, []int{409, 422, 201})
}

func TestAFlowThatFailedBeforeItsFirstStepOverrulesNothing(t *testing.T) {
	t.Parallel()
	client := testkit.Client(t, hapax.Config{})
	flow := hapax.NewFlow(client, "pay", func(context.Context, *hapax.FlowRun, payment) (int, error) { return 0, errBank })
	post := routeTo(client, earlyOnRetry(flow, failing(errBank, 402)),
		hapaxhttp.OnlyFlows(), hapaxhttp.Outcomes(map[int]hapaxhttp.Outcome{402: hapaxhttp.OutcomeRejected}))
	testkit.Equal(t, []int{post("a").Code, post("a").Code, post("a").Code}, []int{502, 402, 502})
}

func TestTheCheckpointOfARouteWithFlowsIsNotTheHandlers(t *testing.T) {
	t.Parallel()
	post := routeTo(testkit.Client(t, hapax.Config{}), func(w http.ResponseWriter, r *http.Request) {
		run, _ := hapaxhttp.RunFrom(r.Context())
		fmt.Fprint(w, run.Checkpoint(r.Context(), "half"))
	}, hapaxhttp.OnlyFlows())
	testkit.Equal(t, strings.Contains(post("a").Body.String(), "use a step"), true)
}

func TestARequestGets503UnlessItsFlowIsNamedAndItsResponseJudged(t *testing.T) {
	t.Parallel()
	for verb, want := range map[string][]int{"/v1/renew": {503, 402}, "/v1/http/end": {409, 503}} {
		proxy := testkit.Proxy(t, func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Path == verb && testkit.Refuse(w, http.StatusForbidden, "forbidden")
		})
		client := testkit.Client(t, hapax.Config{Nodes: []string{proxy}})
		post := routeTo(client, earlyOnRetry(failsOnce(client), responding(402)), hapaxhttp.OnlyFlows())
		testkit.Equal(t, []int{post("a").Code, post("a").Code}, want)
	}
}

func TestACheckpointNamesEachFlowOnceAndAsManyAsFit(t *testing.T) {
	t.Parallel()
	var writes atomic.Int32
	proxy := testkit.Proxy(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/renew" && r.ContentLength > 600 {
			writes.Add(1)
		}
		return false
	})
	client := testkit.Client(t, hapax.Config{Nodes: []string{proxy}})
	flow := hapax.NewFlow(client, "pay", func(context.Context, *hapax.FlowRun, payment) (int, error) { return 1, nil })
	var named struct {
		Flows []string `json:"hapax_flows"`
	}
	post := routeTo(client, func(w http.ResponseWriter, r *http.Request) {
		run, _ := hapaxhttp.RunFrom(r.Context())
		if isRetry, _ := run.LastCheckpoint(&named); isRetry {
			return
		}
		var calls sync.WaitGroup
		for n := range 9 {
			calls.Go(func() { flow.Execute(r.Context(), fmt.Sprintf("%0255d", n), payment{1}) })
		}
		calls.Wait()
		for _, key := range []string{strings.Repeat("z", 255), strings.Repeat("z", 255), strings.Repeat("too long", 300)} {
			flow.Execute(r.Context(), key, payment{1})
		}
		w.WriteHeader(500)
	}, hapaxhttp.OnlyFlows())

	testkit.Equal(t, []int{post("a").Code, post("a").Code, int(writes.Load()), len(named.Flows)}, []int{500, 200, 10, 7})
	testkit.Equal(t, strings.HasSuffix(strings.Join(named.Flows, ""), " pay "+strings.Repeat("7a", 255)), true)
}
