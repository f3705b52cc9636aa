package hapaxtest

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

type order struct{ ID string }

// A shop has a flow with every kind of step but a transaction, and counts its effects.
type shop struct {
	flow             *hapax.Flow[order, int]
	orders           int
	charges, refunds map[string]bool // by the step's key
	refundCalls      int
	mails, strays    int
}

func newShop(client *hapax.Client) *shop {
	s := &shop{charges: map[string]bool{}, refunds: map[string]bool{}}
	findRefund := func(_ context.Context, key string) (*int, error) {
		if !s.refunds[key] {
			return nil, hapax.NothingHappened("no such refund")
		}
		return new(1), nil
	}
	s.flow = hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ order) (int, error) {
		charge := func(_ context.Context, key string) (int, error) { s.charges[key] = true; return 1, nil }
		if _, err := run.Step(ctx, "psp", charge, hapax.RepeatWithin(time.Hour)); err != nil {
			return 0, err
		}
		s.strays++
		if _, err := run.Read(ctx, "price", func(context.Context) (int, error) { return 5, nil }); err != nil {
			return 0, err
		}
		refund := func(_ context.Context, key string) (int, error) {
			s.refunds[key] = true
			s.refundCalls++
			return 1, nil
		}
		if _, err := run.Step(ctx, "refund", refund, hapax.Lookup(time.Hour, findRefund)); err != nil {
			return 0, err
		}
		return run.Step(ctx, "mail", func(context.Context, string) (int, error) { s.mails++; return s.mails, nil })
	})
	return s
}

func (s *shop) buy() {
	s.orders++
	id := strconv.Itoa(s.orders)
	s.flow.Execute(context.Background(), id, order{id})
}

func TestAFlowCrashesAtEachPlaceAndRepeatsNoEffect(t *testing.T) {
	t.Parallel()
	s := newShop(NewClient(t))
	crashes := CrashEverywhere(t, s.flow, s.buy, func(Crash) error {
		if len(s.charges) != s.orders || s.refundCalls != s.orders || s.mails != s.orders {
			return fmt.Errorf("the effects are %+v", s)
		}
		return nil
	})
	testkit.Equal(t, crashes, []Crash{
		{"before psp", ""}, {"after psp", ""},
		{"before price is recorded as begun", ""}, {"before price", ""}, {"after price", ""},
		{"before refund is recorded as begun", ""}, {"before refund", ""}, {"after refund", ""},
		{"before mail is recorded as begun", ""}, {"before mail", "mail"}, {"after mail", "mail"},
		{"before the flow is recorded as ended", "mail"},
	})
}

// A fatalCatcher keeps the message of Fatalf.
type fatalCatcher struct {
	testing.TB
	message string
}

func (c *fatalCatcher) Fatalf(format string, args ...any) {
	c.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestCrashEverywhereFailsAndSaysWhy(t *testing.T) {
	t.Parallel()
	s, catcher := newShop(NewClient(t)), &fatalCatcher{TB: t}
	check := func(Crash) error {
		if s.strays != s.orders {
			return errors.New("twice")
		}
		return nil
	}
	testkit.Escape(func() { CrashEverywhere(catcher, s.flow, s.buy, check) })
	testkit.Equal(t, catcher.message, "after a crash before price is recorded as begun: twice")
	testkit.Escape(func() { CrashEverywhere(catcher, s.flow, func() {}, check) })
	testkit.Equal(t, catcher.message, "without a crash: call has not run the flow: give it a new key each time")
}
