package hapax_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

func TestRequestsEchoTheGreatestRankOfEachCluster(t *testing.T) {
	rank := func(cluster, number int) string { return fmt.Sprintf("%032x.%016x", cluster, number) }
	joined := func(first, clusters int) string {
		all := rank(1, first)
		for cluster := 2; cluster <= clusters; cluster++ {
			all += "," + rank(cluster, 1)
		}
		return all
	}

	// A step is the node that gets a request and its header, then the status and the header of the answer.
	type step struct {
		node, echoed string
		status       int
		rank         string
	}
	script := []step{{"old", "", 200, ""}, {"old", "", 503, ""}, {"new", "", 200, rank(1, 2)}}
	malformed := []string{rank(1, 9) + "0", "0" + rank(1, 9), strings.ToUpper(rank(1, 15)), strings.ReplaceAll(rank(1, 9), ".", "-"), joined(9, 2)}
	for _, ignored := range append([]string{rank(1, 1), ""}, malformed...) {
		script = append(script, step{"new", rank(1, 2), 200, ignored})
	}
	// A refusal has a rank too. The old cluster learns of it, and is passed over.
	script = append(script, step{"new", rank(1, 2), 503, rank(1, 3)}, step{"old", rank(1, 3), 503, ""})
	// The ninth cluster is ignored, and the first still rises.
	for known := 1; known <= 8; known++ {
		script = append(script, step{"new", joined(3, known), 200, rank(known+1, 1)})
	}
	script = append(script, step{"new", joined(3, 8), 200, rank(1, 4)}, step{"new", joined(4, 8), 200, ""})

	var requests atomic.Int32
	serve := func(name string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			next := script[requests.Add(1)-1]
			testkit.Equal(t, name, next.node)
			testkit.Equal(t, r.Header.Get("Hapax-Rank"), next.echoed)
			testkit.Equal(t, r.Header["Hapax-Rank"] == nil, next.echoed == "")

			if next.rank != "" {
				w.Header().Set("Hapax-Rank", next.rank)
			}
			w.WriteHeader(next.status)
			if next.status == http.StatusOK {
				w.Write([]byte(`{"reply":"state"}`))
			} else {
				w.Write([]byte(`{"reply":"unavailable","definite":true}`))
			}
		}))
		t.Cleanup(server.Close)
		return server.URL
	}

	c := testkit.Client(t, hapax.Config{Nodes: []string{serve("old"), serve("new")}})
	for int(requests.Load()) < len(script) {
		record(t, c, "k")
	}
}
