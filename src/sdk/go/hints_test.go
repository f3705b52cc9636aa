package hapax_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

// A hinter is a mock node. It answers with its name as the label, and with a hint.
type hinter struct {
	url   string
	hint  atomic.Value
	down  atomic.Bool
	calls atomic.Int32
}

func newHinter(t *testing.T, name string) *hinter {
	h := new(hinter)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		h.calls.Add(1)
		if hint, ok := h.hint.Load().(string); ok {
			w.Header().Set("Hapax-Leader", hint)
		}
		if h.down.Load() {
			testkit.Refuse(w, http.StatusServiceUnavailable, "unavailable")
			return
		}
		w.Write([]byte(`{"reply":"state","label":"` + name + `"}`))
	}))
	t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

func (h *hinter) names(other *hinter) { h.hint.Store(strings.TrimPrefix(other.url, "http://")) }

// answerers makes calls, and returns the names of the nodes that answered.
func answerers(t *testing.T, c *hapax.Client, calls int) (names string) {
	for range calls {
		names += record(t, c, "k").Label
	}
	return names
}

func TestCallsFollowTheLeadersHint(t *testing.T) {
	a, b, leader := newHinter(t, "a"), newHinter(t, "b"), newHinter(t, "l")
	a.hint.Store(strings.Replace(leader.url, "http://127.0.0.1", "LOCALhost", 1))
	nodes := []string{a.url, b.url, strings.Replace(leader.url, "127.0.0.1", "localhost", 1)}
	testkit.Equal(t, answerers(t, testkit.Client(t, hapax.Config{Nodes: nodes}), 3), "all")
}

func TestAHintOutsideTheConfiguredNodesIsIgnored(t *testing.T) {
	a, b, stranger := newHinter(t, "a"), newHinter(t, "b"), newHinter(t, "s")
	c := testkit.Client(t, hapax.Config{Nodes: []string{a.url, b.url}})
	for _, hint := range []string{strings.TrimPrefix(stranger.url, "http://"), "127.0.0.1", b.url, ":", ""} {
		a.hint.Store(hint)
		testkit.Equal(t, answerers(t, c, 2), "aa")
	}
	testkit.Equal(t, stranger.calls.Load(), 0)
}

func TestAHintDoesNotLeadBackToANodeThatFailed(t *testing.T) {
	a, b := newHinter(t, "a"), newHinter(t, "b")
	a.down.Store(true)
	b.names(a)
	testkit.Equal(t, answerers(t, testkit.Client(t, hapax.Config{Nodes: []string{a.url, b.url}}), 3), "bbb")
	testkit.Equal(t, a.calls.Load(), 1)
}

func TestNodesThatNameEachOtherDoNotTakeTurns(t *testing.T) {
	a, b := newHinter(t, "a"), newHinter(t, "b")
	a.names(b)
	b.names(a)
	names := answerers(t, testkit.Client(t, hapax.Config{Nodes: []string{a.url, b.url}}), 20)
	if !strings.HasPrefix(names, "ab") || strings.Contains(names, "ababab") {
		t.Errorf("the calls went to %s", names)
	}
}
