// Load prints the executions a second of concurrent callers, against HAPAX_NODES.
//
// It uses only what 0.2.0 exports, so a copy of it also measures that SDK.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hapax"
	"hapax/hapaxhttp"
)

var (
	order   = json.RawMessage(`{"order":"o-1","amount":1234}`)
	receipt = json.RawMessage(`"` + strings.Repeat(".", 254) + `"`)
)

func main() {
	callers := flag.Int("callers", 64, "callers at once")
	warmUp := flag.Duration("warm-up", time.Second, "time before the measurement")
	measured := flag.Duration("for", 5*time.Second, "time that is measured")
	viaMiddleware := flag.Bool("middleware", false, "call a protected handler, in this process, instead of Execute")
	flag.Parse()

	client, err := hapax.New(hapax.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	call := execute(client)
	if *viaMiddleware {
		call = post(client)
	}

	var done atomic.Int64
	var running sync.WaitGroup
	from := time.Now().Add(*warmUp)
	until := from.Add(*measured)
	for range *callers {
		running.Add(1)
		go func() {
			defer running.Done()
			for begun := time.Now(); begun.Before(until); begun = time.Now() {
				if err := call(newKey()); err != nil {
					log.Fatal(err)
				}
				if begun.After(from) {
					done.Add(1)
				}
			}
		}()
	}
	running.Wait()
	fmt.Printf("%.0f executions/s with %d callers\n", float64(done.Load())/measured.Seconds(), *callers)
}

func execute(client *hapax.Client) func(key string) error {
	work := func(context.Context, *hapax.Run) (json.RawMessage, error) { return receipt, nil }
	return func(key string) error {
		done, err := hapax.Execute(context.Background(), client, "bench", key, order, work)
		if err == nil && done.Replayed {
			return fmt.Errorf("the new key %s was replayed", key)
		}
		return err
	}
}

func post(client *hapax.Client) func(key string) error {
	protect := hapaxhttp.Middleware(client, hapaxhttp.Caller(func(*http.Request) string { return "m-1" }))
	handler := protect(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(receipt) }))
	return func(key string) error {
		request, err := http.NewRequest(http.MethodPost, "/charges", bytes.NewReader(order))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Idempotency-Key", key)

		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		if response.Code != http.StatusOK || !bytes.Equal(response.Body.Bytes(), receipt) {
			return fmt.Errorf("status %d: %s", response.Code, response.Body)
		}
		return nil
	}
}

func newKey() string {
	var key [16]byte
	if _, err := rand.Read(key[:]); err != nil {
		log.Fatal(err)
	}
	return hex.EncodeToString(key[:])
}
