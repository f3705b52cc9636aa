package testkit

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"testing"
)

// A Relay is a proxy before the shared node. It records the calls, and lets a test drop, delay or change each one.
type Relay struct {
	URL string

	mu    sync.Mutex
	calls []*Call
}

// A Call is a request that has reached a [Relay].
type Call struct {
	Verb      string
	Number    int // among the calls of its verb, from 1
	Body      map[string]any
	Abandoned <-chan struct{} // closed when the client has hung up

	t   *testing.T
	url string
}

// An Answer is a response to a [Call].
type Answer struct {
	Status int
	Body   map[string]any
}

// NewRelay starts a relay. If handle returns nil, the connection breaks.
func NewRelay(t *testing.T, handle func(*Call) *Answer) *Relay {
	t.Helper()
	relay, node := new(Relay), Env(t, "HAPAX_NODES")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call := &Call{Verb: path.Base(r.URL.Path), Abandoned: r.Context().Done(), t: t, url: node + r.URL.Path}
		if decode(r.Body, &call.Body) != nil {
			panic(http.ErrAbortHandler)
		}
		relay.record(call)
		answer := handle(call)
		if answer == nil {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(answer.Status)
		json.NewEncoder(w).Encode(answer.Body)
	}))
	t.Cleanup(server.Close)
	relay.URL = server.URL
	return relay
}

func (r *Relay) record(call *Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, call)
	for _, other := range r.calls {
		if other.Verb == call.Verb {
			call.Number++
		}
	}
}

// Calls returns the calls so far.
func (r *Relay) Calls() []*Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.calls)
}

// Verbs returns the verbs of the calls so far, with "+mark" for each that asks for the mark.
func (r *Relay) Verbs() (verbs []string) {
	for _, call := range r.Calls() {
		if call.Marks() {
			verbs = append(verbs, call.Verb+"+mark")
		} else {
			verbs = append(verbs, call.Verb)
		}
	}
	return verbs
}

// Marks reports whether the call asks for the mark.
func (c *Call) Marks() bool { return c.Body["mark"] == true }

// Forward sends the call to the node, even if the client has hung up.
func (c *Call) Forward() *Answer {
	data, _ := json.Marshal(c.Body)
	response, err := http.Post(c.url, "application/json", bytes.NewReader(data))
	if err != nil {
		c.t.Error(err)
		return nil
	}
	defer response.Body.Close()
	answer := &Answer{Status: response.StatusCode}
	if err := decode(response.Body, &answer.Body); err != nil {
		c.t.Error(err)
	}
	return answer
}

// Problem returns an error as a node writes it.
func Problem(status int, reply string, definite bool) *Answer {
	return &Answer{status, map[string]any{"reply": reply, "definite": definite}}
}

// With sets a member, and returns a.
func (a *Answer) With(name string, value any) *Answer {
	a.Body[name] = value
	return a
}

// decode reads body to its end: only then does a server notice that the client hangs up.
func decode(body io.Reader, members *map[string]any) error {
	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, members)
}
