package hapax_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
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
		Transfer(ctx context.Context, payout Order) (Receipt, error)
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

// What the examples of the guide take from an application.
var (
	db       *sql.DB
	provider interface {
		Charge(ctx context.Context, order Order, idempotencyKey string) (Receipt, error)
	}
	isDeclined, isInvalidRow func(error) bool
	mail                     func(context.Context, Order, Receipt) error
	centsOf                  func(*http.Request) int
	customerOf               func(*http.Request) string

	newPayout, entry Order
	books            *hapax.Database[*sql.Tx]
	payments         *hapax.Flow[Order, Receipt]
)

type Order struct {
	ID       string
	Cents    int
	Customer string
}

func ExampleExecute() {
	client, err := hapax.New(hapax.Config{}) // one for the whole program
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	done, err := hapax.Execute(ctx, client, "payouts.send", newPayout.ID, newPayout, func(ctx context.Context, _ *hapax.Run) (Receipt, error) {
		return bank.Transfer(ctx, newPayout)
	})
	log.Print(done.Value, err)
}

func ExampleExecuteTransaction() {
	books := hapaxsql.Postgres(db, nil) // a *sql.DB; or MySQL, SQLite
	book := func(ctx context.Context, _ *hapax.Run, tx *sql.Tx) (struct{}, error) {
		_, err := tx.ExecContext(ctx, "INSERT INTO ledger VALUES ($1, $2)", entry.ID, entry.Cents)
		return struct{}{}, err
	}
	_, err := hapax.ExecuteTransaction(ctx, client, "ledger.book", entry.ID, entry, books, book)
	log.Print(err)
}

func ExampleNewFlow() {
	payments = hapax.NewFlow(client, "orders.pay", func(ctx context.Context, run *hapax.FlowRun, order Order) (Receipt, error) {
		_, err := run.Transaction(ctx, "row", books, func(ctx context.Context, tx *sql.Tx) (struct{}, error) {
			_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES ($1, $2)", order.ID, order.Cents)
			return struct{}{}, err
		}, hapax.Rejected(isInvalidRow))
		if err != nil {
			return Receipt{}, err
		}
		receipt, err := run.Step(ctx, "charge", func(ctx context.Context, key string) (Receipt, error) {
			return provider.Charge(ctx, order, key)
		}, hapax.RepeatWithin(23*time.Hour), hapax.Rejected(isDeclined))
		if err != nil {
			return Receipt{}, err
		}
		_, err = run.Step(ctx, "mail", func(ctx context.Context, _ string) (struct{}, error) {
			return struct{}{}, mail(ctx, order, receipt)
		})
		return receipt, err
	})
}

func ExampleWorker() {
	http.HandleFunc("PUT /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		order := Order{ID: r.PathValue("id"), Cents: centsOf(r), Customer: customerOf(r)}
		done, err := payments.Execute(r.Context(), order.ID, order)
		switch {
		case err == nil:
			fmt.Fprintln(w, "receipt", done.Value.Number)
		case errors.Is(err, hapax.ErrRejected):
			http.Error(w, "refused", http.StatusPaymentRequired)
		case errors.Is(err, hapax.ErrMismatch):
			http.Error(w, "this id belongs to another order", http.StatusUnprocessableEntity)
		case errors.Is(err, hapax.ErrSpent):
			http.Error(w, "it has ended, and its result has expired", http.StatusGone)
		default: // It is running or in doubt, or the cluster has not taken the call.
			log.Print(err)
			w.Header().Set("Retry-After", "2")
			http.Error(w, "pending", http.StatusServiceUnavailable)
		}
	})

	server := &http.Server{Addr: ":8000"}
	go func() { log.Print(server.ListenAndServe()) }()

	stopped, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	go func() {
		log.Print(hapax.Worker{Flows: []hapax.AnyFlow{payments}}.Run(stopped))
		stop()
	}()
	<-stopped.Done()

	grace, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	log.Print(errors.Join(server.Shutdown(grace), client.Shutdown(grace))) // Running work ends first.
}
