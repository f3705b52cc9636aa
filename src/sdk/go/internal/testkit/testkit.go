// Package testkit has what the SDK's own tests share.
package testkit

import (
	"cmp"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"testing"

	"hapax"
	"hapax/internal/wire"
)

// Client returns a client, by default of the shared node and with a fresh tenant.
func Client(t *testing.T, config hapax.Config) *hapax.Client {
	t.Helper()
	if config.Nodes == nil {
		config.Nodes = []string{Env(t, "HAPAX_NODES")}
	}
	config.Tenant = cmp.Or(config.Tenant, wire.Nonce())
	client, err := hapax.New(config)
	Is(t, err, nil)
	t.Cleanup(client.Close)
	return client
}

// Proxy returns the address of a proxy before the shared node. It passes on the calls that intercept has not answered.
func Proxy(t *testing.T, intercept func(http.ResponseWriter, *http.Request) (answered bool)) string {
	t.Helper()
	node, err := url.Parse(Env(t, "HAPAX_NODES"))
	Is(t, err, nil)
	forward := httputil.NewSingleHostReverseProxy(node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// Refuse answers like a node, and returns true.
func Refuse(w http.ResponseWriter, status int, reply string) bool {
	w.WriteHeader(status)
	w.Write([]byte(`{"reply":"` + reply + `"}`))
	return true
}

// Frozen returns the address of a node whose kernel accepts connections, but which never answers.
func Frozen(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Is(t, err, nil)
	t.Cleanup(func() { listener.Close() })
	return "http://" + listener.Addr().String()
}

// Gone returns an address that refuses connections. It is the near end of a connection, so no other program can take the port.
func Gone(t *testing.T) string {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	conn, err := dialer.Dial("tcp", Frozen(t)[len("http://"):])
	Is(t, err, nil)
	t.Cleanup(func() { conn.Close() })
	return "http://" + conn.LocalAddr().String()
}

// Escape runs f on its own goroutine, which f may end, and returns what it panicked with.
func Escape(f func()) any {
	done := make(chan any)
	go func() {
		defer func() { done <- recover() }()
		f()
	}()
	return <-done
}

// Is ends the test unless err is want, which may be nil.
func Is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

// Equal fails the test unless the values are deeply equal.
func Equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
