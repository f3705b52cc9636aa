package hapax_test

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"sync"
	"time"

	"hapax"
	"hapax/hapaxsql"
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

// What the examples of flows take from an application.
var (
	db  *sql.DB
	psp interface {
		Charge(ctx context.Context, order Order, idempotencyKey string) (Receipt, error)
	}
	isDeclined func(error) bool
	insert     func(context.Context, *sql.Tx, Order, Receipt) (int64, error)
	mail       func(context.Context, Order) error

	newOrder Order
	books    *hapax.Database[*sql.Tx]
	payments *hapax.Flow[Order, Receipt]
)

type Order struct {
	ID     string
	Amount int
}

func ExampleNewFlow() {
	books := hapaxsql.Postgres(db, nil)
	payments := hapax.NewFlow(client, "payments.charge", func(ctx context.Context, run *hapax.FlowRun, order Order) (Receipt, error) {
		paid, err := run.Step(ctx, "psp", func(ctx context.Context, key string) (Receipt, error) {
			return psp.Charge(ctx, order, key)
		}, hapax.RepeatWithin(23*time.Hour), hapax.Rejected(isDeclined))
		if err != nil {
			return paid, err
		}
		_, err = run.Transaction(ctx, "book", books, func(ctx context.Context, tx *sql.Tx) (int64, error) {
			return insert(ctx, tx, order, paid)
		})
		if err != nil {
			return paid, err
		}
		_, err = run.Step(ctx, "mail", func(ctx context.Context, _ string) (struct{}, error) { return struct{}{}, mail(ctx, order) })
		return paid, err
	})

	done, err := payments.Execute(ctx, newOrder.ID, newOrder)
	log.Print(done.Value, err)
}

func ExampleWorker() {
	var workers sync.WaitGroup
	defer workers.Wait() // Once ctx is done, it lets running steps end.
	workers.Go(func() {
		if err := (hapax.Worker{Flows: []hapax.AnyFlow{payments}}).Run(ctx); err != nil {
			log.Fatal(err)
		}
	})
}

func ExampleExecuteTransaction() {
	book := func(ctx context.Context, _ *hapax.Run, tx *sql.Tx) (int64, error) {
		return insert(ctx, tx, newOrder, Receipt{})
	}
	done, err := hapax.ExecuteTransaction(ctx, client, "ledger.book", newOrder.ID, newOrder, books, book)
	log.Print(done.Value, err)
}
