package wire

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	rankHeader  = "Hapax-Rank"
	maxClusters = 8
)

var rankPattern = regexp.MustCompile(`^[0-9a-f]{32}\.[0-9a-f]{16}$`)

// ranks holds the greatest Hapax-Rank that a client has seen of each cluster.
//
// Every request echoes them, so that a cluster that a restore has replaced refuses it.
type ranks struct {
	mu        sync.Mutex
	byCluster map[string]string
	joined    atomic.Pointer[string] // nil until an answer has had a rank
}

func (r *ranks) note(answer http.Header) {
	rank := answer.Get(rankHeader)
	if rank == "" || !rankPattern.MatchString(rank) {
		return
	}
	cluster, _, _ := strings.Cut(rank, ".")

	r.mu.Lock()
	defer r.mu.Unlock()
	if known, ok := r.byCluster[cluster]; rank > known && (ok || len(r.byCluster) < maxClusters) {
		r.byCluster[cluster] = rank
		r.joined.Store(new(strings.Join(slices.Sorted(maps.Values(r.byCluster)), ",")))
	}
}

func (r *ranks) echo(request http.Header) {
	if joined := r.joined.Load(); joined != nil {
		request.Set(rankHeader, *joined)
	}
}
