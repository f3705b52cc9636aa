package hapaxhttp

import (
	"context"
	"errors"
	"slices"
	"time"

	"hapax"
	"hapax/internal/doubt"
	"hapax/internal/wire"
)

// Reconcile is [hapax.Reconcile] for the keys of a middleware, of all its callers. The lookup answers as that of [Recover] does.
// Pass the middleware's options, so that a response is stored as the handler's would be.
func Reconcile(
	ctx context.Context, client *hapax.Client, operation string, after time.Duration,
	lookup func(context.Context, hapax.Doubt) (*Response, error), opts ...Option,
) (hapax.Counts, error) {
	c, err := newConfig(client, slices.Concat(opts, []Option{OneCaller(), Operation(operation)}))
	if err != nil {
		return hapax.Counts{}, err
	}
	if lookup == nil {
		return hapax.Counts{}, errors.New("hapaxhttp: the lookup is nil")
	}
	resolver := c.resolver(after, c.client.Timeout(), lookup)
	counts, err := resolver.Reconcile(ctx, c.tenant, operation, func(d doubt.Doubt) hapax.Doubt { return hapax.Doubt(d) })
	var refusal *wire.Error
	if errors.As(err, &refusal) {
		err = &hapax.Error{Reply: refusal.Name, Detail: refusal.Description()}
	}
	return hapax.Counts(counts), err
}

func (c *config) resolver(after, timeout time.Duration, find func(context.Context, hapax.Doubt) (*Response, error)) doubt.Resolver {
	verdict := func(ctx context.Context, d doubt.Doubt) (wire.Body, error) {
		response, err := find(ctx, hapax.Doubt(d))
		if err != nil || response == nil {
			return nil, err
		}
		return wire.Body{"route": c.route, "http": response.describe(true)}, nil
	}
	return doubt.Resolver{Client: c.client, After: after, Timeout: timeout, Verb: "http/resolve", Lookup: verdict}
}
