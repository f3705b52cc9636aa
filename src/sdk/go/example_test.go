package hapax_test

import (
	"context"
	"errors"
	"log"
	"time"

	"hapax"
)

// What the examples take from an application.
var (
	ctx    context.Context
	client *hapax.Client
	order  struct{ ID string }
	charge func(context.Context, *hapax.Run) (Receipt, error)
	bank   interface {
		Find(ctx context.Context, order string) (*Receipt, error)
		RefundPage(ctx context.Context, page int) error
	}
	askBank     func(context.Context, hapax.Doubt) (*Receipt, error)
	errNoCharge error

	event struct {
		Subscription string
		Sequence     int64
	}
	apply func(context.Context, *hapax.Run) (struct{}, error)
)

type Receipt struct{ Number int }

func ExampleError() {
	done, err := hapax.Execute(ctx, client, "payments.charge", order.ID, order, charge)
	var e *hapax.Error
	switch {
	case err == nil:
		log.Print("receipt ", done.Value.Number)
	case errors.Is(err, hapax.ErrInFlight):
		log.Print("ask again soon")
	case errors.As(err, &e) && e.Doubt != nil:
		log.Print("in doubt since ", e.Doubt.Since)
	default:
		log.Print(err)
	}
}

func ExampleRun_Checkpoint() {
	refund := func(ctx context.Context, run *hapax.Run) (page int, err error) {
		if _, err := run.LastCheckpoint(&page); err != nil {
			return 0, err
		}
		for ; page < 3; page++ {
			if err := run.Checkpoint(ctx, page); err != nil { // The next attempt starts with this page.
				return 0, err
			}
			if err := bank.RefundPage(ctx, page); err != nil {
				return 0, err
			}
		}
		return page, nil
	}
	done, err := hapax.Execute(ctx, client, "payments.refund", order.ID, order, refund, hapax.ManualMark())
	log.Print(done.Value, err)
}

func ExampleRevision() {
	_, err := hapax.Execute(ctx, client, "subscriptions.sync", event.Subscription, event, apply, hapax.Revision(event.Sequence))
	if errors.Is(err, hapax.ErrSuperseded) {
		err = nil // The event came late: acknowledge it.
	}
	log.Print(err)
}

func ExampleRecover() {
	askBank := func(ctx context.Context, doubt hapax.Doubt) (*Receipt, error) {
		receipt, err := bank.Find(ctx, doubt.Key)
		if errors.Is(err, errNoCharge) {
			return nil, hapax.NothingHappened("the bank has no such charge")
		}
		return receipt, err
	}
	done, err := hapax.Execute(ctx, client, "payments.charge", order.ID, order, charge, hapax.Recover(15*time.Minute, askBank))
	log.Print(done.Value, err)
}

func ExampleReconcile() {
	counts, err := hapax.Reconcile(ctx, client, "payments.charge", 15*time.Minute, askBank)
	log.Printf("%+v %v", counts, err)
}
