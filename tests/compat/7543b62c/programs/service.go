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

func execute[T any](client *hapax.Client, key string, request any, result T) map[string]string {
	work := func(context.Context, *hapax.Run) (T, error) { return result, nil }
	reply := "fresh"
	if must(hapax.Execute(ctx, client, "go", key, request, work)).Replayed {
		reply = "replayed"
	}
	retry := must(hapax.Execute(ctx, client, "go", key, request, work))
	return map[string]string{"reply": reply, "value": fmt.Sprintf("%#v", retry.Value)}
}

func answersOf(client *hapax.Client, prefix string) map[string]any {
	large := order{ID: "é😀<\u2028", Amount: 1<<53 + 1, Signed: []byte{255}}
	numbers := []any{uint64(1<<64 - 1), 1e21, float32(0.1), new(big.Int).Lsh(big.NewInt(1), 80), json.Number("9.90")}
	found := map[string]any{
		"result-struct":  execute(client, prefix+"-result-struct", 1, large),
		"result-numbers": execute(client, prefix+"-result-numbers", 1, numbers),
		"result-bytes":   execute(client, prefix+"-result-bytes", 1, []byte{255, 0}),
	}
	for name, request := range map[string]any{
		"request-struct":     large,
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
	run, _ := hapaxhttp.RunFrom(r.Context())
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Location", "/charges/7")
	w.WriteHeader(http.StatusCreated)
	fmt.Fprintf(w, `{"receipt": "%s-%v"}`, random(), run.Token())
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
	once := hapaxhttp.Middleware(client, hapaxhttp.Caller(merchant), hapaxhttp.Ignore("/sent"))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go http.Serve(listener, once(http.HandlerFunc(charge)))

	ports := map[string]int{"http": listener.Addr().(*net.TCPAddr).Port}
	fmt.Println(string(must(json.Marshal(map[string]any{"answers": answers, "ports": ports}))))
	must(io.ReadAll(os.Stdin))
}
