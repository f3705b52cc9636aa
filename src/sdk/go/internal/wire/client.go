// Package wire calls the HTTP API. A call is sent with the same body until a node answers it, which is always safe.
package wire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"hapax/internal/exact"
)

// DefaultTimeout bounds a call unless the application chooses otherwise.
const DefaultTimeout = 10 * time.Second

// Config is hapax.Config with its defaults filled in.
type Config struct {
	Nodes       []string
	Tenant      string
	SecurityDir string
	Open        bool
	Timeout     time.Duration
	Traceparent func(context.Context) string
	Logger      *slog.Logger
	HTTPClient  *http.Client
}

// Client is the state behind a hapax.Client.
type Client struct {
	config    Config
	nodes     []*node
	preferred atomic.Int32 // the node with which calls begin
	hints     hints
	marks     marks
	pending   pending
	warnings  warnings
	shared    sync.Map

	lifetime     context.Context // of calls
	close        context.CancelFunc
	releases     context.Context // the lifetime of the releases of nonces, which go on while the client closes
	stopReleases context.CancelFunc
}

// New checks config and returns a client. It makes no connection.
func New(config Config) (*Client, error) {
	if err := errors.Join(CheckDuration("Timeout", config.Timeout), CheckTenant(config.Tenant)); err != nil {
		return nil, err
	}
	c := &Client{config: config}
	seen := &ranks{byCluster: map[string]string{}}
	for _, address := range config.Nodes {
		n, err := newNode(address, securityDir(config.SecurityDir), config.Open)
		if err != nil {
			return nil, err
		}
		n.ranks = seen
		if config.HTTPClient != nil {
			n.lent = cmp.Or(config.HTTPClient.Transport, http.DefaultTransport)
		}
		c.nodes = append(c.nodes, n)
	}
	c.hints.backoffs = make([]hintBackoff, len(c.nodes))
	c.lifetime, c.close = context.WithCancel(context.Background())
	c.releases, c.stopReleases = context.WithCancel(context.Background())
	return c, nil
}

// Tenant returns the default tenant.
func (c *Client) Tenant() string { return c.config.Tenant }

// Timeout returns the default time for a call.
func (c *Client) Timeout() time.Duration { return c.config.Timeout }

// Shared returns a map in which the middlewares of this client find each other.
func (c *Client) Shared() *sync.Map { return &c.shared }

// Log returns the logger, with the attributes of a record.
func (c *Client) Log(a Address) *slog.Logger {
	return c.Logger().With("tenant", ShownTenant(a.Tenant), "operation", a.Operation, "key", a.Key)
}

// Logger returns the logger.
func (c *Client) Logger() *slog.Logger {
	if c.config.Logger == nil {
		return slog.Default()
	}
	return c.config.Logger
}

// Call sends a verb. The nodes have timeout to answer, plus the member wait_ms, an int64.
// If a node refuses the call, Call returns both its reply and an [Error].
func (c *Client) Call(ctx context.Context, verb string, body Body, timeout time.Duration) (*Reply, error) {
	req, err := newRequest(verb, body)
	if err != nil {
		return nil, err
	}
	reply, err := c.send(ctx, c.lifetime, req, timeout)
	operation, _ := body["operation"].(string)
	c.logWarnings(operation, reply)
	return reply, err
}

func newRequest(verb string, body Body) (request, error) {
	data, err := exact.Compact(body)
	if err != nil {
		return request{}, NewError("invalid", err.Error())
	}
	waitMS, _ := body["wait_ms"].(int64)
	req := request{path: "/v1/" + verb, body: data, wait: min(Millis(waitMS), time.Minute)}
	if limit := req.maxBody(); len(data) > limit {
		return request{}, NewError("too_large", fmt.Sprintf("the call exceeds %d MiB", limit>>20))
	}
	return req, nil
}

// Store is Call for a verb that stores an outcome. If the result is not accepted, it stores the outcome without it.
func (c *Client) Store(ctx context.Context, verb string, a Address, body Body, timeout time.Duration) (*Reply, error) {
	reply, err := c.Call(ctx, verb, a.Body(body), timeout)
	if Is(err, "too_large", "invalid") && body["result"] != nil {
		c.Log(a).ErrorContext(ctx, "hapax: the result is not stored, and retries get none", "error", err)
		body.OmitResult()
		return c.Call(ctx, verb, a.Body(body), timeout)
	}
	return reply, err
}

// Records calls visit for each row of a listing, until it returns an error.
func (c *Client) Records(ctx context.Context, tenant, operation, state string, visit func(*Reply) error) error {
	query := url.Values{"tenant": {tenant}}
	if operation != "" {
		query.Set("operation", operation)
	}
	if state != "" {
		query.Set("state", state)
	}
	return c.list(ctx, "/v1/records", query, visit)
}

// DueFlows is Records for the flows that a worker should claim now.
func (c *Client) DueFlows(ctx context.Context, tenant, operation string, visit func(*Reply) error) error {
	return c.list(ctx, "/v1/flows", url.Values{"tenant": {tenant}, "operation": {operation}, "due": {"true"}}, visit)
}

func (c *Client) list(ctx context.Context, path string, query url.Values, visit func(*Reply) error) error {
	var incomplete error
	for {
		page, err := c.send(ctx, c.lifetime, request{path: path + "?" + query.Encode()}, c.Timeout())
		if err != nil {
			return err
		}
		for _, row := range page.Rows {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := visit(row); err != nil {
				return err
			}
		}
		if len(page.FailedShards) > 0 {
			incomplete = NewError("unavailable", fmt.Sprintf("the listing lacks the shards %v", page.FailedShards))
		}
		if page.NextPage == "" {
			return incomplete
		}
		query.Set("page", page.NextPage)
	}
}
