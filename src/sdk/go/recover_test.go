package hapax_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

func pointer(value any) *any { return &value }

// findings are what a lookup can say, and what Execute then returns.
var findings = map[string]struct {
	found     *any
	err, want error
	value     any
}{
	"found":          {found: pointer("receipt"), value: "receipt"},
	"false":          {found: pointer(false), want: hapax.ErrInDoubt},
	"empty string":   {found: pointer(""), want: hapax.ErrInDoubt},
	"empty bytes":    {found: pointer([]byte{}), want: hapax.ErrInDoubt},
	"empty slice":    {found: pointer([]int{}), want: hapax.ErrInDoubt},
	"empty map":      {found: pointer(map[string]int{}), want: hapax.ErrInDoubt},
	"zero struct":    {found: pointer(Receipt{}), want: hapax.ErrInDoubt},
	"404":            {found: pointer(&http.Response{StatusCode: 404}), want: hapax.ErrInDoubt},
	"no result":      {found: pointer(struct{}{}), value: map[string]any{}},
	"too large":      {found: pointer(strings.Repeat("x", 300_000)), want: hapax.ErrSpent},
	"rejected":       {err: hapax.Reject("declined"), want: hapax.ErrRejected},
	"nothing":        {err: hapax.NothingHappened("not found"), value: "ran again"},
	"nil":            {want: hapax.ErrInDoubt},
	"pointer to nil": {found: pointer((*int)(nil)), want: hapax.ErrInDoubt},
	"error":          {found: pointer("partial"), err: errBroken, want: hapax.ErrInDoubt},
	"joined":         {err: errors.Join(nil, hapax.NothingHappened("one bank of two")), want: hapax.ErrInDoubt},
	"lazy":           {found: pointer(func() {}), want: hapax.ErrInDoubt},
	"panic":          {want: hapax.ErrInDoubt},
	"overtaken":      {err: hapax.NothingHappened("stale"), value: "theirs"},
}

// doubts puts a key in doubt for each finding, and returns the lookup.
func doubts(t *testing.T, c *hapax.Client, opts ...hapax.Option) func(context.Context, hapax.Doubt) (*any, error) {
	for key := range findings {
		testkit.Is(t, errorOf(execute(c, key, 1, 0, errBroken, opts...)), errBroken)
	}
	return func(ctx context.Context, d hapax.Doubt) (*any, error) {
		switch d.Key {
		case "panic":
			panic(hapax.NothingHappened("a panic is no verdict"))
		case "overtaken":
			theirs := hapax.ResolveParams{Complete: &hapax.CompleteParams{Result: "theirs"}, Reason: "another caller"}
			address := hapax.Address{Tenant: d.Tenant, Operation: d.Operation, Key: d.Key}
			testkit.Equal(t, c.Resolve(ctx, address, d.Token, theirs), nil)
		}
		return findings[d.Key].found, findings[d.Key].err
	}
}

func checkFindings(t *testing.T, c *hapax.Client, opts ...hapax.Option) {
	for key, finding := range findings {
		t.Run(key, func(t *testing.T) {
			done, err := execute[any](c, key, 1, "ran again", nil, opts...)
			testkit.Is(t, err, finding.want)
			testkit.Equal(t, done.Value, finding.value)
		})
	}
}

func TestRecover(t *testing.T) {
	t.Parallel()
	c := testkit.Client(t, hapax.Config{})
	lookup := doubts(t, c)
	testkit.Is(t, errorOf(execute[any](c, "nothing", 1, 7, nil, hapax.Recover(time.Hour, lookup))), hapax.ErrInDoubt)
	checkFindings(t, c, hapax.Recover(0, lookup), hapax.Retryable(func(error) bool { return true }))
}

func TestRecoverAsksOnceIfItMayNotResolve(t *testing.T) {
	proxy := testkit.Proxy(t, func(w http.ResponseWriter, r *http.Request) bool {
		return r.URL.Path == "/v1/resolve" && testkit.Refuse(w, http.StatusForbidden, "forbidden")
	})
	c := testkit.Client(t, hapax.Config{Nodes: []string{proxy}})
	testkit.Is(t, errorOf(execute(c, "k", 1, 0, errBroken)), errBroken)
	asked := 0
	_, err := execute(c, "k", 1, new(int), nil, hapax.Recover(0, func(context.Context, hapax.Doubt) (*int, error) {
		asked++
		return nil, hapax.NothingHappened("not found")
	}))
	testkit.Is(t, err, hapax.ErrInDoubt)
	testkit.Equal(t, asked, 1)
}

func TestReconcile(t *testing.T) {
	t.Parallel()
	c := testkit.Client(t, hapax.Config{})
	below := hapax.Tenant(record(t, c, "k").Tenant + "/eu")
	find := doubts(t, c, below, hapax.Label("order"), hapax.Value("12.34EUR"))
	asked := map[string]hapax.Doubt{}
	lookup := func(ctx context.Context, d hapax.Doubt) (*any, error) {
		asked[d.Key] = d
		testkit.Equal(t, []any{d.Attempt, d.Label, d.Value}, []any{1, "order", "12.34EUR"})
		testkit.Equal(t, d.ReleaseReason, "the work returned *errors.errorString")
		return find(ctx, d)
	}
	testkit.Equal(t, asError(t, errorOf(hapax.Reconcile(bg, c, "", 0, lookup))).Reply, "invalid")

	counts, err := hapax.Reconcile(bg, c, operation, time.Hour, lookup)
	testkit.Is(t, err, nil)
	testkit.Equal(t, counts, hapax.Counts{NotDue: len(findings)})

	counts, err = hapax.Reconcile(bg, c, operation, 0, lookup)
	testkit.Is(t, err, nil)
	released := []hapax.Doubt{asked["nothing"]}
	testkit.Equal(t, counts, hapax.Counts{Completed: 4, Released: 1, Unknown: 9, Changed: 1, Failed: 4, ReleasedKeys: released})
	checkFindings(t, c, below)
}
