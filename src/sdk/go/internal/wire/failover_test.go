package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

// A TLS port answers plain HTTP with an alert. If it closes with unread bytes, a reset follows, and a try may see only that.
func TestAResetDoesNotHideATLSAlert(t *testing.T) {
	var first sync.Once
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		first.Do(func() { conn.Write([]byte("\x15\x03\x03\x00\x02\x02\x32")) })
		conn.(*net.TCPConn).SetLinger(0)
		conn.Close()
	}))
	defer server.Close()
	client, err := New(Config{Nodes: []string{server.URL}, Tenant: "t", Timeout: DefaultTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	ctx := context.Background()
	_, err = client.send(ctx, ctx, request{path: "/v1/get", body: []byte("{}")}, 2*time.Second)
	var failed *Error
	if !errors.As(err, &failed) || failed.Outage || !strings.Contains(err.Error(), "use https in") {
		t.Errorf("got %v, want the hint about https and no outage", err)
	}
}

func TestAWrongAddressHasAHintAndIsNoOutage(t *testing.T) {
	page := httptest.NewServer(http.NotFoundHandler())
	defer page.Close()
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	native := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			conn.Write([]byte("\x00\x01not a frame\n"))
			conn.Close()
		}
	}))
	defer native.Close()

	for address, hint := range map[string]string{
		page.URL:   "port of the HTTP API",
		native.URL: "port of the HTTP API",
		secure.URL: "ca.crt",
		strings.Replace(page.URL, "http:", "https:", 1): "use http in",
	} {
		t.Run(hint, func(t *testing.T) {
			client, err := New(Config{Nodes: []string{address}, Tenant: "t", Timeout: DefaultTimeout})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			_, failed, err := client.nodes[0].try(context.Background(), request{path: "/v1/get", body: []byte("{}")}, DefaultTimeout)
			if failed != unusable || !strings.Contains(err.Error(), hint) {
				t.Errorf("%s: got %v, %v", address, failed, err)
			}
		})
	}
}
