package hapax_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

func TestNewRefusesBadSettings(t *testing.T) {
	for want, config := range map[string]hapax.Config{
		"not an address":        {Nodes: []string{"127.0.0.1:7431"}},
		"not this machine":      {Nodes: []string{"http://node.invalid"}},
		"must begin with https": {Nodes: []string{"http://127.0.0.1"}, SecurityDir: t.TempDir(), Open: true},
		"ca.crt":                {Nodes: []string{"https://127.0.0.1"}, SecurityDir: t.TempDir()},
		"tenant":                {Tenant: "acMe"},
		"Timeout":               {Timeout: 10},
	} {
		if _, err := hapax.New(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}

func TestAFrozenNodeFailsNoCall(t *testing.T) {
	t.Parallel()
	node := testkit.Env(t, "HAPAX_NODES")
	c := testkit.Client(t, hapax.Config{Nodes: []string{testkit.Frozen(t), node, node}})
	errs := make(chan error, 30)
	for i := range cap(errs) {
		go func() { errs <- errorOf(execute(c, strconv.Itoa(i), 1, 7, nil, hapax.Wait(time.Second))) }()
	}
	for range cap(errs) {
		testkit.Is(t, <-errs, nil)
	}
}

func TestAConnectionIsReusedExceptAfterUnavailable(t *testing.T) {
	var connections sync.Map
	var count atomic.Int32
	balancer := testkit.Proxy(t, func(w http.ResponseWriter, r *http.Request) bool {
		number, known := connections.Load(r.RemoteAddr)
		if !known {
			number = count.Add(1)
			connections.Store(r.RemoteAddr, number)
		}
		return number == int32(1) && testkit.Refuse(w, http.StatusServiceUnavailable, "unavailable")
	})
	c := testkit.Client(t, hapax.Config{Nodes: []string{balancer}})
	const calls = 10
	for range calls {
		record(t, c, "k")
	}
	if n := count.Load(); n < 2 || n >= calls {
		t.Errorf("%d calls made %d connections", calls, n)
	}
}

func TestShutdownWaitsForUnrecordedOutcomes(t *testing.T) {
	t.Parallel()
	unrecorded := func(t *testing.T) (c *hapax.Client, up *atomic.Bool) {
		t.Parallel()
		up = new(atomic.Bool)
		proxy := testkit.Proxy(t, func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Path == "/v1/complete" && !up.Load() && testkit.Refuse(w, http.StatusServiceUnavailable, "unavailable")
		})
		c = testkit.Client(t, hapax.Config{Nodes: []string{proxy}, Timeout: 4 * time.Second})
		done, err := execute(c, "k", 1, 7, nil)
		testkit.Is(t, err, hapax.ErrUnrecorded)
		testkit.Equal(t, []any{done.Value, asError(t, err).Outcome}, []any{7, hapax.OutcomeSuccess})
		return c, up
	}
	t.Run("until they are recorded", func(t *testing.T) {
		c, up := unrecorded(t)
		other := testkit.Client(t, hapax.Config{Tenant: record(t, c, "other").Tenant})
		up.Store(true)
		testkit.Is(t, c.Shutdown(bg), nil)
		testkit.Equal(t, record(t, other, "k").State, hapax.StateCompleted)
		testkit.Is(t, errorOf(execute(c, "later", 1, 7, nil)), hapax.ErrUnavailable)
	})
	t.Run("until its context is done", func(t *testing.T) {
		c, _ := unrecorded(t)
		ctx, cancel := context.WithTimeout(bg, time.Millisecond)
		defer cancel()
		testkit.Is(t, c.Shutdown(ctx), context.DeadlineExceeded)
		testkit.Is(t, c.Shutdown(bg), nil) // The delivery has ended with the client.
	})
}

func TestTraceparent(t *testing.T) {
	given, current := "00-"+strings.Repeat("1", 32)+"-2222222222222222-01", "00-"+strings.Repeat("3", 32)+"-4444444444444444-01"
	for _, test := range []struct {
		source      func(context.Context) string
		given, want string
	}{
		{nil, given, given},
		{nil, given + "\n", ""},
		{func(context.Context) string { return current }, given, current},
		{func(context.Context) string { return strings.ReplaceAll(current, "3", "0") }, given, given},
		{func(context.Context) string { panic("no tracer") }, "", ""},
	} {
		proxy := testkit.Proxy(t, func(_ http.ResponseWriter, r *http.Request) bool {
			testkit.Equal(t, r.Header.Get("Traceparent"), test.want)
			return false
		})
		c := testkit.Client(t, hapax.Config{Nodes: []string{proxy}, Traceparent: test.source})
		work := func(context.Context, *hapax.Run) (int, error) { return 7, nil }
		testkit.Is(t, errorOf(hapax.Execute(hapax.WithTraceparent(bg, test.given), c, operation, "k", 1, work)), nil)
	}
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	node, user := testkit.Env(t, "HAPAX_SECURE_NODE"), testkit.Env(t, "HAPAX_SECURE_USER")
	executeWith := func(names ...string) error {
		dir := t.TempDir()
		for _, name := range names {
			testkit.Is(t, os.Symlink(filepath.Join(user, strings.Replace(name, "tls", "own", 1)), filepath.Join(dir, name)), nil)
		}
		return errorOf(execute(testkit.Client(t, hapax.Config{Nodes: []string{node}, SecurityDir: dir}), "k", 1, 7, nil))
	}
	testkit.Is(t, executeWith("ca.crt", "own.crt", "own.key"), nil)
	testkit.Is(t, executeWith("ca.crt", "tls.crt", "tls.key"), nil)
	testkit.Equal(t, asError(t, executeWith("ca.crt")).Reply, "unauthenticated")

	x509.SystemCertPool() // On a busy machine, the first load of the system's roots can use up the call's time.
	untrusting := testkit.Client(t, hapax.Config{Nodes: []string{node}, Timeout: 4 * time.Second})
	if _, err := execute(untrusting, "k", 1, 7, nil, hapax.Wait(0)); !strings.Contains(asError(t, err).Detail, "x509") {
		t.Errorf("got error %v, want one about the node's certificate", err)
	}
}

func TestATokenIsReadForEachCall(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Write([]byte(`{"reply":"state","label":"` + r.Header.Get("Authorization") + `"}`))
	}))
	defer node.Close()
	dir := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	testkit.Is(t, os.WriteFile(filepath.Join(dir, "ca.crt"), authority, 0o600), nil)
	c := testkit.Client(t, hapax.Config{Nodes: []string{node.URL}, SecurityDir: dir})
	for _, token := range []string{"first", "renewed"} {
		testkit.Is(t, os.WriteFile(filepath.Join(dir, "token"), []byte("\uFEFF"+token+"\r\n"), 0o600), nil)
		testkit.Equal(t, record(t, c, "k").Label, "Bearer "+token)
	}
}
