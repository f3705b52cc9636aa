// Bench prints what the middleware adds to Execute, against HAPAX_NODES.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"sync"
	"time"

	"hapax"
	"hapax/hapaxhttp"
	"hapax/internal/wire"
)

const (
	maxRounds    = 2000
	roundTimeout = 6 * time.Second // of all rounds together
	heldRequests = 16
	bodyKiB      = 512
	answerKiB    = 128
)

func main() {
	client, err := hapax.New(hapax.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	execute, middleware := medians(client)
	fmt.Printf("go: execute %.3f ms, middleware %.3f ms (%+.3f ms); a request holds %d KiB for a body of %d and an answer of %d\n",
		execute, middleware, middleware-execute, heldKiB(client), bodyKiB, answerKiB)
}

func medians(client *hapax.Client) (executeMS, middlewareMS float64) {
	order, receipt := json.RawMessage(`{"order":"o-1","amount":1234}`), json.RawMessage(`{"receipt":7}`)
	work := func(context.Context, *hapax.Run) (json.RawMessage, error) { return receipt, nil }
	handler := protected(client, receipt, func() {})
	var execute, middleware []time.Duration
	for begun := time.Now(); len(execute) < maxRounds && time.Since(begun) < roundTimeout; {
		start := time.Now()
		if _, err := hapax.Execute(context.Background(), client, "bench", wire.Nonce(), order, work); err != nil {
			log.Fatal(err)
		}
		execute = append(execute, time.Since(start))
		middleware = append(middleware, post(handler, "application/json", order))
	}
	return medianMS(execute), medianMS(middleware)
}

// heldKiB returns the live heap of a request whose handler has read its body and written its answer.
func heldKiB(client *hapax.Client) int64 {
	entered, leave := make(chan struct{}), make(chan struct{})
	handler := protected(client, make([]byte, answerKiB<<10), func() {
		entered <- struct{}{}
		<-leave
	})
	body := make([]byte, bodyKiB<<10)
	before := liveHeap()
	var requests sync.WaitGroup
	for range heldRequests {
		requests.Add(1)
		go func() {
			defer requests.Done()
			post(handler, "application/octet-stream", body)
		}()
		<-entered
	}
	held := liveHeap() - before
	close(leave)
	requests.Wait()
	return held / heldRequests >> 10
}

func protected(client *hapax.Client, answer []byte, afterwards func()) http.Handler {
	caller := hapaxhttp.Caller(func(*http.Request) string { return "m-1" })
	return hapaxhttp.Middleware(client, caller)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Write(answer)
		afterwards()
	}))
}

func post(handler http.Handler, contentType string, body []byte) time.Duration {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/charges", bytes.NewReader(body))
	r.Header.Set("Content-Type", contentType)
	r.Header.Set("Idempotency-Key", wire.Nonce())
	start := time.Now()
	handler.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		log.Fatalf("status %d: %s", w.Code, w.Body)
	}
	return time.Since(start)
}

func medianMS(times []time.Duration) float64 {
	slices.Sort(times)
	return times[len(times)/2].Seconds() * 1000
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // A sync.Pool keeps its items for one more cycle.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
