package hapax_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"runtime"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

const operation = "sdk.go"

var (
	bg        = context.Background()
	errBroken = errors.New("broken")
)

// execute runs work that returns value and err.
func execute[T any](c *hapax.Client, key string, request any, value T, err error, opts ...hapax.Option) (hapax.Executed[T], error) {
	work := func(context.Context, *hapax.Run) (T, error) { return value, err }
	return hapax.Execute(bg, c, operation, key, request, work, opts...)
}

func errorOf[T any](_ T, err error) error { return err }

func asError(t *testing.T, err error) (e *hapax.Error) {
	t.Helper()
	if !errors.As(err, &e) {
		t.Fatalf("got error %v, want a *hapax.Error", err)
	}
	return e
}

// record waits until the key is no longer claimed, and returns its record.
func record(t *testing.T, c *hapax.Client, key string) hapax.Record {
	t.Helper()
	r, err := c.Get(bg, hapax.Address{Operation: operation, Key: key}, hapax.GetParams{Wait: 15 * time.Second})
	testkit.Is(t, err, nil)
	return r
}

func TestMistakesAreRefusedBeforeTheClaim(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	type hidden struct{ amount int }
	findText := func(context.Context, hapax.Doubt) (*string, error) { return nil, nil }
	for name, err := range map[string]error{
		"unexported request":  errorOf(execute(c, "k", hidden{1}, 7, nil)),
		"request not UTF-8":   errorOf(execute(c, "k", "\xff", 7, nil)),
		"unexported result":   errorOf(execute(c, "k", 1, hidden{1}, nil)),
		"lazy result":         errorOf(execute(c, "k", 1, make(chan int), nil)),
		"negative retention":  errorOf(execute(c, "k", 1, 7, nil, hapax.Retention(-time.Hour))),
		"time without a unit": errorOf(execute(c, "k", 1, "", nil, hapax.Recover(900, findText))),
		"lookup of a string":  errorOf(execute(c, "k", 1, 7, nil, hapax.Recover(0, findText))),
		"nil lookup":          errorOf(execute(c, "k", 1, 7, nil, hapax.Recover[int](0, nil))),
		"nil work":            errorOf(hapax.Execute[int](bg, c, operation, "k", 1, nil)),
		"no currency":         errorOf(execute(c, "k", 1, 7, nil, hapax.Value("12"))),
	} {
		t.Run(name, func(t *testing.T) { testkit.Equal(t, asError(t, err).Reply, "invalid") })
	}
	testkit.Equal(t, record(t, c, "k").State, hapax.StateAbsent)
}

func TestLargeNumbersStayExact(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	type amounts struct {
		Big big.Int
		Any any
	}
	want := amounts{Any: json.Number("9007199254740993")}
	want.Big.Lsh(big.NewInt(3), 100)
	testkit.Is(t, errorOf(execute(c, "k", uint64(math.MaxUint64), want, nil)), nil)
	done, err := execute(c, "k", uint64(math.MaxUint64), amounts{}, nil)
	testkit.Is(t, err, nil)
	testkit.Equal(t, done.Value, want)
	testkit.Is(t, errorOf(execute(c, "k", uint64(math.MaxUint64-1), amounts{}, nil)), hapax.ErrMismatch)
}

func TestALossyResultIsOmitted(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	for key, value := range map[string]any{"text": "\xff", "field": struct{ n int }{7}, "huge": make([]byte, 2<<20)} {
		done, err := execute(c, key, 1, value, nil)
		testkit.Is(t, err, nil)
		testkit.Equal(t, done.Value, value)
		testkit.Is(t, errorOf(execute(c, key, 1, value, nil)), hapax.ErrSpent)
	}
}

func TestAReplayOfAnotherTypeIsAnError(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	testkit.Is(t, errorOf(execute(c, "k", 1, "seven", nil)), nil)
	_, err := execute(c, "k", 1, 7, nil)
	testkit.Is(t, err, hapax.ErrSpent)
	testkit.Equal(t, string(asError(t, err).Result.Data), `"seven"`)
}

func TestEndings(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	nothing, errBusy := hapax.NothingHappened("closed"), errors.New("busy")
	for name, test := range map[string]struct {
		value     any
		err, want error
		state     hapax.State
	}{
		"wrapped":          {nil, fmt.Errorf("bank: %w", nothing), hapax.ErrTryAgain, hapax.StateOpen},
		"joined, all":      {nil, errors.Join(nothing, nothing), nothing, hapax.StateInDoubt},
		"joined, one":      {nil, errors.Join(nothing, errBroken), errBroken, hapax.StateInDoubt},
		"joined rejection": {nil, errors.Join(errBroken, hapax.Reject(1)), errBroken, hapax.StateInDoubt},
		"long reason":      {nil, hapax.NothingHappened("\xff" + strings.Repeat("😀", 200)), hapax.ErrTryAgain, hapax.StateOpen},
		"retryable":        {nil, errBusy, errBusy, hapax.StateOpen},
		"timeout":          {nil, context.DeadlineExceeded, context.DeadlineExceeded, hapax.StateInDoubt},
		"inner try again":  {nil, errorOf(execute(c, "a", 1, 0, nothing)), hapax.ErrUnrecorded, hapax.StateInDoubt},
		"inner rejection":  {nil, errorOf(execute(c, "b", 1, 0, hapax.Reject(1))), hapax.ErrUnrecorded, hapax.StateInDoubt},
		"lazy":             {[]any{func() {}}, nil, hapax.ErrUnrecorded, hapax.StateInDoubt},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := execute(c, name, 1, test.value, test.err, hapax.Retryable(func(err error) bool { return err == errBusy }))
			testkit.Is(t, err, test.want)
			testkit.Equal(t, record(t, c, name).State, test.state)
		})
	}
}

func TestPanicAndGoexitLeaveTheKeyInDoubt(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	for key, test := range map[string]struct {
		work func()
		want any
	}{"panic": {func() { panic("work") }, "work"}, "goexit": {runtime.Goexit, nil}, "predicate": {func() {}, "predicate"}} {
		got := testkit.Escape(func() {
			hapax.Execute(bg, c, operation, key, 1, func(context.Context, *hapax.Run) (int, error) {
				test.work()
				return 0, errBroken
			}, hapax.Retryable(func(error) bool { panic("predicate") }))
		})
		testkit.Equal(t, got, test.want)
		testkit.Equal(t, record(t, c, key).State, hapax.StateInDoubt)
	}
}

func TestCancellationDoesNotReachWorkThatHasBegun(t *testing.T) {
	ctx, cancel := context.WithCancel(bg)
	defer cancel()
	c := testkit.Client(t, hapax.Config{})
	_, err := hapax.Execute(ctx, c, operation, "k", 1, func(ctx context.Context, _ *hapax.Run) (int, error) {
		cancel()
		return 7, ctx.Err()
	})
	testkit.Is(t, err, nil)
	testkit.Equal(t, record(t, c, "k").State, hapax.StateCompleted)
}

func TestNestingOnOneKeyFailsAtOnce(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	var work func(context.Context, *hapax.Run) (string, error)
	work = func(ctx context.Context, _ *hapax.Run) (string, error) {
		_, err := hapax.Execute(ctx, c, operation, "k", 1, work, hapax.Wait(time.Hour))
		testkit.Is(t, err, hapax.ErrInFlight)
		return err.Error(), nil
	}
	done, err := hapax.Execute(bg, c, operation, "k", 1, work)
	testkit.Is(t, err, nil)
	testkit.Equal(t, strings.Contains(done.Value, "nested"), true)
}

func TestFieldsNameWhatDiffers(t *testing.T) {
	c, fields := testkit.Client(t, hapax.Config{}), hapax.Fields(map[string]string{"amount": "/0"})
	testkit.Is(t, errorOf(execute(c, "k", []int{1, 1}, 7, nil, fields, hapax.FirstSent(time.Now()))), nil)
	testkit.Is(t, errorOf(execute(c, "k", []int{1, 2}, 7, nil, fields)), nil)
	testkit.Equal(t, asError(t, errorOf(execute(c, "k", []int{2, 1}, 7, nil, fields))).Fields, []string{"amount"})
}

func TestTheZeroTimeIsNoFirstSent(t *testing.T) {
	err := errorOf(execute(testkit.Client(t, hapax.Config{}), "k", 1, 7, nil, hapax.FirstSent(time.Time{})))
	testkit.Equal(t, asError(t, err).Reply, "invalid")
}

func TestAKeyOfAMissingIDIsRefusedBeforeTheWork(t *testing.T) {
	c, order := testkit.Client(t, hapax.Config{}), map[string]any{}
	for _, key := range []string{"", "undefined", "m1:null", "00000000-0000-0000-0000-000000000000", fmt.Sprint("m1:", order["id"])} {
		var bank ledger
		err := bank.pay(c, key, 1, nil)
		testkit.Equal(t, []any{key, bank.effects}, []any{key, 0})
		testkit.Equal(t, asError(t, err).Fields, []string{"key"})
	}
}

func TestAGapIsAnAnswer(t *testing.T) {
	c, _, relay := relayed(t, hapax.Config{Timeout: 3 * time.Second}, func(*testkit.Call) *testkit.Answer {
		return testkit.Problem(503, "unavailable", true).With("field", "gap").With("detail", "records may be lost")
	})
	err := asError(t, executeNothing(bg, t, c))
	testkit.Equal(t, []any{err.Reply, err.Detail, err.Fields}, []any{"unavailable", "records may be lost", []string{"gap"}})
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark"})
}

func TestAMemberThatTheNodesDoNotKnowNamesTheUpgrade(t *testing.T) {
	c, _, relay := relayed(t, hapax.Config{}, func(call *testkit.Call) *testkit.Answer {
		call.Body["of_a_later_release"] = 1
		return call.Forward()
	})
	testkit.Equal(t, strings.Contains(executeNothing(bg, t, c).Error(), "upgrade the nodes first"), true)
	testkit.Equal(t, relay.Verbs(), []string{"claim+mark"})
}

func TestAMessageThatIsOlderThanTheMemoryIsInDoubt(t *testing.T) {
	var bank ledger
	c, old := testkit.Client(t, hapax.Config{}), hapax.QueuedAt(time.Now().AddDate(0, -1, 0))
	testkit.Is(t, bank.pay(c, "forgotten", 1, nil, old), hapax.ErrInDoubt)
	testkit.Equal(t, bank.effects, 0)

	testkit.Is(t, bank.pay(c, "new", 1, nil, hapax.QueuedAt(time.Now())), nil)
	testkit.Is(t, bank.pay(c, "new", 1, nil, old), nil)
	testkit.Is(t, bank.pay(c, "undated", 1, nil, hapax.QueuedAt(time.UnixMilli(-1))), nil)
	testkit.Equal(t, bank.effects, 2)
}
