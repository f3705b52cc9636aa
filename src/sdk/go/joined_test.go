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

func TestAPredicateDoesNotJudgeJoinedErrors(t *testing.T) {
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
			"all match":        {errors.Join(errRefused, fmt.Errorf("fee: %w", errRefused)), hapax.StateInDoubt},
			"beside a success": {errors.Join(nil, errRefused), hapax.StateInDoubt},
			"with the SDK's":   {errors.Join(errRefused, own), hapax.StateInDoubt},
			"error with parts": {invalidFields{errBroken, errBroken}, state},
		} {
			execute(c, name, 1, 0, test.err, opt)
			testkit.Equal(t, []any{name, record(t, c, name).State}, []any{name, test.want})
		}
	}
}

// firstOf joins errors, and unwraps to the first.
type firstOf []error

func (e firstOf) Error() string   { return "several errors" }
func (e firstOf) Errors() []error { return e }
func (e firstOf) Unwrap() error   { return e[0] }

func TestOneStepDoesNotVouchForAnother(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	var charged error
	noFee := hapax.NothingHappened("the fee's bank is closed")
	for name, err := range map[string]error{
		"beside a success":  errors.Join(charged, noFee),
		"wrapped":           fmt.Errorf("pay: %w", errors.Join(charged, noFee)),
		"a refusal":         errors.Join(charged, hapax.Reject("no fee")),
		"unwraps the first": firstOf{noFee, errBroken},
	} {
		t.Run(name, func(t *testing.T) {
			var bank ledger
			bank.pay(c, name, 1, err)
			retry := bank.pay(c, name, 1, nil)
			testkit.Equal(t, bank.effects, 1)
			testkit.Is(t, retry, hapax.ErrInDoubt)
		})
	}
}

func TestTheTextOfARejection(t *testing.T) {
	err := errorOf(execute(testkit.Client(t, hapax.Config{}), "k", 1, 0, hapax.Reject("card 4242")))
	testkit.Equal(t, err.Error(), "hapax: rejected: the work refused the request")
}
