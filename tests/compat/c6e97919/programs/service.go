// Like service.py, in Go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"math/rand"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"hapax"
	"hapax/hapaxhttp"
)

type order struct {
	ID     string `json:"id"`
	Amount int64  `json:"amount,string"`
	Note   string `json:",omitempty"`
	Signed []byte
}

type debit struct {
	Amount int64
	Payee  string `json:"-"`
	Method any
}

type receipt struct {
	Number   int64
	Fee      int64 `json:",omitempty"`
	IsRefund bool  `json:",omitempty"`
	Tip      *int64
}

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func random() string { return fmt.Sprint(rand.Uint64()) }

func checkEndings() {
	client := must(hapax.New(hapax.Config{Tenant: random(), Timeout: time.Minute}))
	defer client.Close()
	expect := func(wanted error, key string, request int, ending error, options ...hapax.Option) int {
		work := func(context.Context, *hapax.Run) (int, error) { return rand.Int(), ending }
		done, err := hapax.Execute(ctx, client, "pay", key, request, work, options...)
		if !errors.Is(err, wanted) {
			panic(fmt.Sprint(key, ": ", err, ", not ", wanted))
		}
		return done.Value
	}

	first := expect(nil, "a", 1, nil, hapax.Lease(time.Minute), hapax.Label("first"), hapax.ManualMark())
	if expect(nil, "a", 1, nil, hapax.Wait(0)) != first {
		panic("it ran twice")
	}
	expect(hapax.ErrMismatch, "a", 2, nil)
	expect(hapax.ErrRejected, "b", 1, hapax.Reject("declined"))
	expect(hapax.ErrTryAgain, "c", 1, hapax.NothingHappened("busy"))
	expect(io.EOF, "c", 1, io.EOF)
	expect(hapax.ErrInDoubt, "c", 1, nil)
	found := 7
	if expect(nil, "c", 1, nil, hapax.Recover(0, func(context.Context, hapax.Doubt) (*int, error) { return &found, nil })) != found {
		panic("it was not recovered")
	}
	expect(hapax.ErrSpent, "old", 1, nil, hapax.FirstSent(time.Date(2002, 1, 1, 0, 0, 0, 0, time.UTC)))

	expect(nil, "e", 1, nil, hapax.Revision(7))
	expect(hapax.ErrSuperseded, "e", 1, nil, hapax.Revision(6))
	expect(hapax.ErrRevisionConflict, "e", 1, nil, hapax.Revision(9), hapax.Expect(8))
	expect(nil, "e", 1, nil, hapax.Revision(8), hapax.Expect(7))
}

func execute[T any](client *hapax.Client, key string, request any, result T, options ...hapax.Option) map[string]string {
	work := func(context.Context, *hapax.Run) (T, error) { return result, nil }
	reply := "fresh"
	if must(hapax.Execute(ctx, client, "go", key, request, work, options...)).Replayed {
		reply = "replayed"
	}
	retry := must(hapax.Execute(ctx, client, "go", key, request, work, options...))
	return map[string]string{"reply": reply, "value": fmt.Sprintf("%#v", retry.Value)}
}

func answersOf(client *hapax.Client, prefix string) map[string]any {
	large := order{ID: "é😀<\u2028", Amount: 1<<53 + 1, Signed: []byte{255}}
	numbers := []any{uint64(1<<64 - 1), 1e21, float32(0.1), new(big.Int).Lsh(big.NewInt(1), 80), json.Number("9.90")}
	found := map[string]any{
		"result-struct":  execute(client, prefix+"-result-struct", 1, large),
		"result-numbers": execute(client, prefix+"-result-numbers", 1, numbers),
		"result-zeros":   execute(client, prefix+"-result-zeros", 1, receipt{}),
		"request-exact":  execute(client, prefix+"-request-exact", debit{5, "bob", large}, random(), hapax.ExactRequest()),
		"result-bytes":   execute(client, prefix+"-result-bytes", 1, []byte{255, 0}),
	}
	for name, request := range map[string]any{
		"request-struct":     large,
		"request-hidden":     debit{5, "bob", large},
		"request-numbers":    numbers,
		"request-times":      []any{time.Unix(1, 500).In(time.FixedZone("", 3600)), time.Second},
		"request-containers": map[int]any{10: []int(nil), 2: []int{}, 3: json.RawMessage(`{"b": 1.0, "a": 2}`)},
		"request-bytes":      []byte("b=2&a=1"),
		"request-nil":        nil,
	} {
		found[name] = execute(client, prefix+"-"+name, request, random())
	}
	return found
}

func charge(w http.ResponseWriter, r *http.Request) {
	status := http.StatusCreated
	if text := r.Header.Get("X-Status"); text != "" {
		status = must(strconv.Atoi(text))
	}
	if status != http.StatusForbidden {
		ledger := must(os.OpenFile(os.Getenv("LEDGER"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
		defer ledger.Close()
		must(fmt.Fprintln(ledger, r.Header.Get("Idempotency-Key")))
	}

	run, _ := hapaxhttp.RunFrom(r.Context())
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Location", "/charges/7")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"receipt": "%s-%v"}`, random(), run.Token())
}

func serve(client *hapax.Client, options ...hapaxhttp.Option) int {
	once := hapaxhttp.Middleware(client, append(options, hapaxhttp.Strict(true))...)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go http.Serve(listener, once(http.HandlerFunc(charge)))
	return listener.Addr().(*net.TCPAddr).Port
}

func main() {
	checkEndings()
	client := must(hapax.New(hapax.Config{Timeout: time.Minute}))
	defer client.Close()
	answers := map[string]any{}
	for _, prefix := range os.Args[1:] {
		answers[prefix] = answersOf(client, prefix)
	}

	merchant := func(r *http.Request) string { return r.Header.Get("X-Merchant") }
	isSigned := func(*http.Request, []byte) bool { return true }
	stripe := hapaxhttp.Webhook(hapaxhttp.Stripe, hapaxhttp.InDoubtOnFailure)
	denied := hapaxhttp.Outcomes(map[int]hapaxhttp.Outcome{403: hapaxhttp.OutcomeRelease})
	ports := map[string]int{
		"http": serve(client, hapaxhttp.Caller(merchant), hapaxhttp.Ignore("/sent"), denied),
		"hook": serve(client, hapaxhttp.OneCaller(), hapaxhttp.Operation("hooks.go"), stripe, hapaxhttp.Verify(isSigned)),
	}
	fmt.Println(string(must(json.Marshal(map[string]any{"answers": answers, "ports": ports}))))
	must(io.ReadAll(os.Stdin))
}
