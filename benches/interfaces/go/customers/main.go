// Customers measures a shop, over one connection for each caller.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"

	"interfaces/load"
)

func main() {
	given := load.Given()
	lines := load.Must(json.Marshal(given.OrderLines()))
	client := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: given.Callers, DisableCompression: true}}
	given.Measure(func(key string) {
		order := fmt.Appendf(nil, `{"order":"%s","amount":1234,"lines":%s}`, key, lines)
		request := load.Must(http.NewRequest(http.MethodPost, given.Address, bytes.NewReader(order)))
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Idempotency-Key", key)

		response := load.Must(client.Do(request))
		defer response.Body.Close()
		if body := load.Must(io.ReadAll(response.Body)); response.StatusCode != http.StatusCreated || len(body) < len(lines) {
			log.Fatalf("status %d: %.300s", response.StatusCode, body)
		}
	})
}
