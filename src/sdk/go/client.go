// Package hapax runs work once per key, across processes and machines, and returns the first result to every retry.
//
// Most programs need only [New] and [Execute]. [NewFlow] is for work with several effects. Package [hapax/hapaxhttp] protects HTTP
// handlers, and package [hapax/hapaxtest] starts a node for tests.
package hapax

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"hapax/internal/wire"
)

// Config configures a [Client]. The zero value takes its settings from the environment.
type Config struct {
	// Nodes are the HTTP addresses of all nodes. The default is HAPAX_NODES, split at commas, or http://127.0.0.1:7431.
	Nodes []string
	// Tenant owns the keys. The default is HAPAX_TENANT, or "default".
	Tenant string
	// SecurityDir holds ca.crt, and this client's certificate or token. The default is HAPAX_SECURITY_DIR.
	SecurityDir string
	// Open allows plain HTTP to other machines.
	Open bool
	// Timeout bounds one call with its retries, not counting a wait for another caller. The default is 10 seconds.
	Timeout time.Duration
	// Traceparent returns the W3C traceparent of the span in a context, or "". See also [WithTraceparent].
	Traceparent func(context.Context) string
	// Logger gets lost leases, keys left in doubt and outcomes that are not recorded. The default is [slog.Default].
	Logger *slog.Logger
	// HTTPClient sends the calls through its Transport, which then decides about TLS and proxies: SecurityDir only adds its token.
	// Its other fields do not apply. The default has connections of its own, and no proxy.
	HTTPClient *http.Client
}

// A Client calls a cluster. Create one with [New] and share it: it is safe for concurrent use.
type Client wire.Client

// New checks config and returns a client, which connects when it is first used.
func New(config Config) (*Client, error) {
	if len(config.Nodes) == 0 {
		config.Nodes = strings.Split(cmp.Or(os.Getenv("HAPAX_NODES"), "http://127.0.0.1:7431"), ",")
	}
	config.Tenant = cmp.Or(config.Tenant, os.Getenv("HAPAX_TENANT"), "default")
	config.SecurityDir = cmp.Or(config.SecurityDir, os.Getenv("HAPAX_SECURITY_DIR"))
	config.Timeout = cmp.Or(config.Timeout, wire.DefaultTimeout)
	client, err := wire.New(wire.Config(config))
	if err != nil {
		return nil, fmt.Errorf("hapax: %w", err)
	}
	return (*Client)(client), nil
}

// Shutdown waits until running work has ended and a node has answered for every outcome, then closes the client.
// Call it once the program takes no new work. If ctx is done first, it closes the client and returns an error that wraps ctx's.
func (c *Client) Shutdown(ctx context.Context) error {
	return c.wire().Shutdown(ctx)
}

// Close closes the client. Marked keys whose outcome is not yet recorded will be in doubt.
// It waits only to release claims that got no answer, for at most [Config.Timeout].
func (c *Client) Close() {
	c.wire().Close()
}

// WithTraceparent returns a context whose calls are part of this W3C trace, unless [Config.Traceparent] finds a span.
// An invalid traceparent is ignored.
func WithTraceparent(ctx context.Context, traceparent string) context.Context {
	return wire.WithTraceparent(ctx, traceparent)
}

func (c *Client) wire() *wire.Client {
	return (*wire.Client)(c)
}
