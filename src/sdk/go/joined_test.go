package hapax_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

// invalidFields is one step's error that has parts.
type invalidFields []error

func (e invalidFields) Error() string   { return "invalid fields" }
func (e invalidFields) Unwrap() []error { return e }

// aggregate joins errors as packages did before errors.Join.
type aggregate []error

func (e aggregate) Error() string        { return "several errors" }
func (e aggregate) Errors() []error      { return e }
func (e aggregate) Is(target error) bool { return slices.Contains(e, target) }

func TestAPredicateMustHoldForEveryJoinedError(t *testing.T) {
	errRefused, timeout := errors.New("refused"), context.DeadlineExceeded
	match := func(err error) bool { return errors.Is(err, errRefused) || errors.As(err, new(invalidFields)) }
	for state, opt := range map[hapax.State]hapax.Option{hapax.StateOpen: hapax.Retryable(match), hapax.StateCompleted: hapax.Rejected(match)} {
		c := testkit.Client(t, hapax.Config{})
		own := map[hapax.State]error{hapax.StateOpen: hapax.NothingHappened("closed"), hapax.StateCompleted: hapax.Reject(1)}[state]
		for name, test := range map[string]struct {
			err  error
			want hapax.State
		}{
			"joined":           {errors.Join(timeout, errRefused), hapax.StateInDoubt},
			"two %w":           {fmt.Errorf("%w, then %w", errRefused, timeout), hapax.StateInDoubt},
			"wrapped join":     {fmt.Errorf("pay: %w", errors.Join(errRefused, timeout)), hapax.StateInDoubt},
			"nested join":      {errors.Join(errRefused, errors.Join(errRefused, timeout)), hapax.StateInDoubt},
			"older package":    {aggregate{errRefused, timeout}, hapax.StateInDoubt},
			"parts, joined":    {errors.Join(invalidFields{errBroken}, timeout), hapax.StateInDoubt},
			"wrapped":          {fmt.Errorf("pay: %w", errRefused), state},
			"all match":        {errors.Join(errRefused, fmt.Errorf("fee: %w", errRefused)), state},
			"with the SDK's":   {errors.Join(errRefused, own), state},
			"error with parts": {invalidFields{errBroken, errBroken}, state},
		} {
			execute(c, name, 1, 0, test.err, opt)
			testkit.Equal(t, []any{name, record(t, c, name).State}, []any{name, test.want})
		}
	}
}

func TestTheTextOfARejection(t *testing.T) {
	err := errorOf(execute(testkit.Client(t, hapax.Config{}), "k", 1, 0, hapax.Reject("card 4242")))
	testkit.Equal(t, err.Error(), "hapax: rejected: the work refused the request")
}
