package hapax_test

import (
	"context"

	"hapax"
)

// A ledger counts the effects of work.
type ledger struct{ effects int }

// pay runs work that has an effect, and then returns err.
func (l *ledger) pay(c *hapax.Client, key string, request any, err error, opts ...hapax.Option) error {
	return errorOf(hapax.Execute(bg, c, operation, key, request, func(context.Context, *hapax.Run) (int, error) {
		l.effects++
		return l.effects, err
	}, opts...))
}
