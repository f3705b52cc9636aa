package hapaxhttp

import (
	"context"

	"hapax/internal/lease"
)

type recorderKey struct{}

// recorderOf finds the recorder of a request's context.
func recorderOf(ctx context.Context) (*recorder, bool) {
	rec, ok := lease.Value(ctx, recorderKey{}).(*recorder)
	return rec, ok
}
