package databases

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"hapax"
	"hapax/hapaxtest"
	"hapax/internal/crash"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

// A shop has a flow with every kind of step, and counts its effects.
type shop struct {
	*ledger
	flow             *hapax.Flow[order, string]
	orders, mails    int
	charges, refunds map[string]int // calls by the step's key
}

func newShop(l *ledger) *shop {
	s := &shop{ledger: l, charges: map[string]int{}, refunds: map[string]int{}}
	calling := func(provider map[string]int) func(context.Context, string) (string, error) {
		return func(_ context.Context, key string) (string, error) { provider[key]++; return key, nil }
	}
	findRefund := func(_ context.Context, key string) (*string, error) {
		if s.refunds[key] == 0 {
			return nil, hapax.NothingHappened("no such refund")
		}
		return &key, nil
	}
	s.flow = hapax.NewFlow(l.client, "pay", func(ctx context.Context, run *hapax.FlowRun, o order) (string, error) {
		// It ignores these errors, and no step may run after a crash all the same.
		l.step(ctx, run, "row", book("row "+o.ID))
		run.Step(ctx, "psp", calling(s.charges), hapax.RepeatWithin(time.Hour))
		run.Read(ctx, "price", func(context.Context) (int, error) { return 5, nil })
		run.Step(ctx, "refund", calling(s.refunds), hapax.Lookup(time.Hour, findRefund))
		_, err := l.step(ctx, run, "refused", bookThen("refused", func(tx) error { return hapax.Reject("no") }))
		if !errors.Is(err, hapax.ErrRejected) {
			return "", err
		}
		return run.Step(ctx, "mail", func(context.Context, string) (string, error) { s.mails++; return "sent", nil })
	}, hapax.Lease(time.Minute))
	return s
}

func (s *shop) buy() {
	s.orders++
	s.flow.Execute(s.t.Context(), s.key(), order{s.key()})
}

func (s *shop) key() string { return strconv.Itoa(s.orders) }

func (s *shop) check(hapaxtest.Crash) error {
	refundCalls := 0
	for _, calls := range s.refunds {
		refundCalls += calls
	}
	rows := s.column("SELECT COUNT(*) FROM ledger")
	if state := s.record(s.key()).State; state != hapax.StateCompleted || rows != s.key() ||
		len(s.charges) != s.orders || refundCalls != s.orders || s.mails != s.orders {
		return fmt.Errorf("order %d is %s: %s rows, %d charges, %d refunds, %d mails",
			s.orders, state, rows, len(s.charges), refundCalls, s.mails)
	}
	return nil
}

func TestACrashAtAnyPlaceRepeatsNoEffect(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		s := newShop(l)
		crashes := hapaxtest.CrashEverywhere(t, s.flow, s.buy, s.check)
		testkit.Equal(t, []any{len(crashes), crashes[1].Place}, []any{20, "before the commit of row"})
	})
}

// A freeze is a plan that calls meanwhile at one place, and then lets its holder wake.
type freeze struct {
	place     string
	meanwhile func()
}

func (*freeze) NoteStep(string, *wire.End) {}

func (f *freeze) Crashes(place string) bool {
	if place == f.place {
		f.place = ""
		f.meanwhile()
	}
	return false
}

func TestAHolderThatWakesAfterItsSuccessorRepeatsNoEffect(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		s := newShop(l)
		// A freeze within a transaction has a test of its own. One before the call of refund is what the time of Lookup is for.
		for _, place := range []string{
			"before row", "after row", "before psp is recorded as begun", "before psp", "after psp", "before price", "after price",
			"before refund is recorded as begun", "after refund", "before refused", "after refused", "before mail is recorded as begun",
			"before mail", "after mail", "before the flow is recorded as ended",
		} {
			var successor error
			plan := &freeze{place, func() {
				l.lapse(s.key())
				_, successor = s.flow.Execute(t.Context(), s.key(), order{s.key()})
			}}
			stop, _ := crash.Watch(s.flow, func(crash.Attempt) crash.Plan { return plan })
			s.buy()
			stop()

			// The holder's late word ends the doubt that its plain step has left.
			isInMail := place == "before mail" || place == "after mail" || place == "before the flow is recorded as ended"
			testkit.Equal(t, []any{plan.place, errors.Is(successor, hapax.ErrInDoubt), successor == nil}, []any{"", isInMail, !isInMail})
			succeedsWith(t, "sent")(s.flow.Execute(t.Context(), s.key(), order{s.key()}))
			if err := s.check(hapaxtest.Crash{}); err != nil {
				t.Fatalf("after a freeze %s: %v", place, err)
			}
		}
	})
}

func TestAnOldHolderCannotCommitAfterItsSuccessorWasRefused(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		old := l.flowOf(book("old"), hapax.Lease(time.Minute))
		plan := &freeze{"before book", func() {
			l.lapse("k")
			_, err := l.inFlow("k", func(tx) (string, error) { return "", hapax.Reject("no") })
			testkit.Is(t, err, hapax.ErrRejected)
		}}
		stop, _ := crash.Watch(old, func(crash.Attempt) crash.Plan { return plan })
		defer stop()
		_, err := old.Execute(t.Context(), "k", order{"k"})
		testkit.Equal(t, []any{err != nil, l.booked(), l.record("k").Outcome}, []any{true, "", hapax.OutcomeRejected})
	})
}
