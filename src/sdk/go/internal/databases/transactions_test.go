package databases

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

var errOrdinary = errors.New("an ordinary failure")

// failedWith ends the test unless err invites a retry, and has this text.
func failedWith(t *testing.T, err error, text string) {
	t.Helper()
	if !errors.Is(err, hapax.ErrTryAgain) && !errors.Is(err, hapax.ErrInFlight) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want a retry with %q", err, text)
	}
}

func succeedsWith(t *testing.T, want string) func(hapax.Executed[string], error) {
	return func(done hapax.Executed[string], err error) {
		t.Helper()
		testkit.Is(t, err, nil)
		testkit.Equal(t, done.Value, want)
	}
}

func (l *ledger) forget(key string) {
	record := l.record(key)
	testkit.Is(l.t, l.client.Forget(l.t.Context(), record.Address, record.Token, hapax.ForgetParams{Reset: true, Reason: "a test"}), nil)
}

func TestTheRowAloneKeepsATransactionFromRunningTwice(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		for key, run := range l.forms() {
			succeedsWith(t, "é😀")(run(key, func(tx tx) (string, error) { _, err := book(key)(tx); return "é😀", err }))
			l.forget(key)
			succeedsWith(t, "é😀")(run(key, book("again")))
			l.forget(key)
		}
		for _, wasInRow := range []bool{false, true} {
			done, err := l.inOneStep("told", func(tx) (string, error) { return "", nil })
			testkit.Equal(t, []any{done.Replayed, err}, []any{wasInRow, nil})
			l.forget("told")
		}
		_, err := l.execute("one", order{"another"}, book("another"))
		testkit.Is(t, err, hapax.ErrMismatch)
		_, err = l.flowOf(book("another")).Execute(t.Context(), "flow", order{"another"})
		testkit.Is(t, err, hapax.ErrMismatch)
		testkit.Equal(t, l.booked(), "flow one")
	})
}

func TestAFailedTransactionIsRolledBackAndRunsAgain(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		for key, run := range l.forms() {
			_, err := run(key, bookThen("failed", func(tx) error { return errOrdinary }))
			failedWith(t, err, "an ordinary failure")
			_, err = run(key, bookThen("rolled back", func(tx tx) error { return tx.rollback() }))
			failedWith(t, err, "must not roll back")
			_, err = run(key, func(tx tx) (string, error) { _, err := book("large")(tx); return strings.Repeat("é", 100<<10), err })
			failedWith(t, err, "too large")
			testkit.Equal[any](t, testkit.Escape(func() { run(key, bookThen("panicked", func(tx) error { panic("bug") })) }), "bug")
			succeedsWith(t, key)(run(key, book(key)))
		}
		testkit.Equal(t, l.booked(), "flow one")
	})
}

func TestARefusalIsCommittedWithoutItsWork(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		for key, run := range l.forms() {
			for _, do := range []work{bookThen("refused", func(tx) error { return hapax.Reject("no funds") }), book("again")} {
				_, err := run(key, do)
				testkit.Is(t, err, hapax.ErrRejected)
				testkit.Equal(t, string(err.(*hapax.Error).Result.Data), `"no funds"`)
				l.forget(key)
			}
		}
		testkit.Equal(t, l.booked(), "")
	})
}

func TestWorkThatCommitsByItselfNeverRunsAgain(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		for key, run := range l.forms() {
			for range 2 {
				_, err := run(key, bookThen(key, func(tx tx) error { return tx.commit() }))
				testkit.Equal(t, strings.Contains(fmt.Sprint(err), "has committed by itself"), true)
			}
		}
		testkit.Equal(t, []any{l.booked(), l.record("flow").Flow.Blocked}, []any{"flow one", true})
	})
}

func TestAMissingTableNamesItsCommand(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		l.must("DROP TABLE hapax_steps")
		for key, run := range l.forms() {
			_, err := run(key, book(key))
			failedWith(t, err, "`hapax sql "+l.dialect+"`")
		}
	})
}

func TestADeferredConstraintIsNoUnknownOutcome(t *testing.T) {
	each(t, []string{"pgx", "postgres"}, func(t *testing.T, l *ledger) {
		l.must("ALTER TABLE ledger ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED")
		l.must("INSERT INTO ledger VALUES ('taken')")
		_, err := l.inOneStep("k", book("taken"))
		testkit.Is(t, err, hapax.ErrTryAgain)
		_, err = l.inOneStep("k", book("taken"), hapax.Rejected(func(err error) bool { return strings.Contains(err.Error(), "23505") }))
		testkit.Is(t, err, hapax.ErrRejected)
		testkit.Equal(t, l.booked(), "taken")
	})
}

func TestACommitWhoseAnswerIsLostCountsOnce(t *testing.T) {
	each(t, serverAdapters, func(t *testing.T, l *ledger) {
		for key, run := range l.forms() {
			losing := func(name string) work {
				return bookThen(name, func(tx) error { l.proxy.losesCommit.Store(true); return nil })
			}
			l.proxy.staysAway.Store(false)
			succeedsWith(t, key)(run(key, losing(key)))

			l.proxy.staysAway.Store(true)
			_, err := run(key+"2", losing(key+"2"))
			testkit.Is(t, err, hapax.ErrInFlight)
			_, err = run(key+"2", book("away"))
			failedWith(t, err, "")
			l.proxy.isAway.Store(false)
			succeedsWith(t, key+"2")(run(key+"2", book("again")))
		}
		testkit.Equal(t, []any{l.booked(), l.proxy.lost.Load()}, []any{"flow flow2 one one2", int32(4)})
	})
}

func TestADeadlockIsTriedAgain(t *testing.T) {
	each(t, serverAdapters, func(t *testing.T, l *ledger) {
		l.must("CREATE TABLE accounts (id INTEGER PRIMARY KEY, moves INTEGER)")
		l.must("INSERT INTO accounts VALUES (0, 0), (1, 0)")
		var callers, firstMoves sync.WaitGroup
		var runs atomic.Int32
		firstMoves.Add(2)
		for id := range 2 {
			meet := sync.OnceFunc(func() { firstMoves.Done(); firstMoves.Wait() })
			move := func(tx tx, id int) error {
				return tx.exec(fmt.Sprint("UPDATE accounts SET moves = moves + 1 WHERE id = ", id))
			}
			callers.Go(func() {
				_, err := l.inOneStep(strconv.Itoa(id), func(tx tx) (string, error) {
					runs.Add(1)
					err := move(tx, id)
					if meet(); err == nil {
						err = move(tx, 1-id)
					}
					if err != nil {
						return "", fmt.Errorf("moving: %w", err)
					}
					return "", nil
				}, hapax.Rejected(func(error) bool { return true }))
				testkit.Equal(t, err, nil)
			})
		}
		callers.Wait()
		testkit.Equal(t, []any{l.column("SELECT moves FROM accounts"), runs.Load() > 2}, []any{"2 2", true})
	})
}

func TestASuccessorWaitsOnlyAWhileForAHolderThatIsFrozenInItsTransaction(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		for key, run := range l.forms() {
			run(key, bookThen(key, func(tx) error {
				l.lapse(key)
				_, err := run(key, book("successor"), hapax.Lease(time.Second))
				failedWith(t, err, "")
				return nil
			}), hapax.Lease(time.Minute))
			succeedsWith(t, key)(run(key, book("again")))
		}
		testkit.Equal(t, l.booked(), "flow one")
	})
}

func TestARowOutlastsItsFlowByAWholeMemory(t *testing.T) {
	each(t, allAdapters, func(t *testing.T, l *ledger) {
		isBroken := true
		flow := hapax.NewFlow(l.client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ order) (string, error) {
			if _, err := l.step(ctx, run, "book", book("flow")); err != nil || isBroken {
				return "", errOrdinary
			}
			return "", nil
		}, hapax.Revision(7))
		_, err := flow.Execute(t.Context(), "\xff", order{"k"})
		testkit.Is(t, err, hapax.ErrInFlight)
		succeedsWith(t, "one")(l.inOneStep("one", book("one")))

		// Each review comes a whole memory after the one before. A second prune at the same time finds nothing due.
		reviews := func(count int) (deleted []int) {
			for range count {
				l.must("UPDATE hapax_steps SET review_at_ms = review_at_ms - keep_ms - 1000")
				for range 2 {
					n, err := l.prune()
					testkit.Is(t, err, nil)
					deleted = append(deleted, n)
				}
			}
			return deleted
		}
		testkit.Equal(t, reviews(3), []int{0, 0, 1, 0, 0, 0})
		isBroken = false
		succeedsWith(t, "")(flow.Execute(t.Context(), "\xff", order{"k"}))
		testkit.Equal(t, reviews(2), []int{0, 0, 1, 0})
		testkit.Equal(t, l.column("SELECT COUNT(*) FROM hapax_steps"), "0")
	})
}

func TestARowWhoseFlowCannotBeReadIsKeptAndTheOthersArePruned(t *testing.T) {
	t.Parallel()
	const other = `{"tenant": "no such tenant!", "operation": "pay", "key": "aw==", "revision": null}`
	l := newLedger(t, "pgx", false)
	l.must("INSERT INTO hapax_steps VALUES ('a', 'f', '{}', '" + other + "', 1, 1), ('b', 'f', '{}', NULL, 1, 2)")
	deleted, err := l.prune()
	testkit.Is(t, err, nil)
	testkit.Equal(t, []any{deleted, l.column("SELECT flow FROM hapax_steps")}, []any{1, other})
}

func TestOneTransactionThatWasTakenOverDoesNotSayThatNothingHappened(t *testing.T) {
	t.Parallel()
	l := newLedger(t, "pgx", false)
	var successor sync.WaitGroup
	hasReturned := make(chan struct{})
	_, err := l.inOneStep("k", func(tx) (string, error) {
		first := l.record("k")
		l.lapse("k")
		successor.Go(func() { l.inOneStep("k", bookThen("second", func(tx) error { <-hasReturned; return nil })) })
		testkit.Await(t, l.client, first.Address, func(record hapax.Record) bool { return record.Token != first.Token })
		return "", errOrdinary
	})
	close(hasReturned)
	successor.Wait()
	testkit.Is(t, err, hapax.ErrInFlight)
	testkit.Equal(t, l.booked(), "second")
}

func TestAConsumerBooksEveryMessageWhileItsDatabaseIsAwayForAWhile(t *testing.T) {
	const messages, consumers, leavesAfter, failuresWhileAway = 600, 8, 200, 400
	t.Parallel()
	l := newLedger(t, "pgx", false)
	queue := make(chan string, messages)
	for i := range messages {
		queue <- strconv.Itoa(i)
	}

	var booked, failures atomic.Int32
	var running sync.WaitGroup
	for range consumers {
		running.Go(func() {
			for message := range queue {
				_, err := l.inOneStep(message, book(message))
				if errors.Is(err, hapax.ErrTryAgain) || errors.Is(err, hapax.ErrInFlight) {
					if failures.Add(1) == failuresWhileAway {
						l.proxy.isAway.Store(false)
					}
					queue <- message
					continue
				}
				testkit.Equal(t, err, nil)
				switch booked.Add(1) {
				case leavesAfter: // It goes away between a commit and its answer.
					l.proxy.staysAway.Store(true)
					l.proxy.losesCommit.Store(true)
				case messages:
					close(queue)
				}
			}
		})
	}
	running.Wait()

	states := map[hapax.State]int{}
	testkit.Is(t, l.client.Records(t.Context(), hapax.Query{}, func(r hapax.Record) error { states[r.State]++; return nil }), nil)
	testkit.Equal(t, states, map[hapax.State]int{hapax.StateCompleted: messages})
	testkit.Equal(t, l.column("SELECT COUNT(*) FROM ledger UNION ALL SELECT COUNT(DISTINCT name) FROM ledger"), "600 600")
	testkit.Equal(t, failures.Load() >= failuresWhileAway, true)
}
