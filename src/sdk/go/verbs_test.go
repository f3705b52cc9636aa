package hapax_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

func TestRenewReleaseAndResolve(t *testing.T) {
	c, a := testkit.Client(t, hapax.Config{}), hapax.Address{Operation: operation, Key: "k"}
	claimed, err := c.Claim(bg, a, hapax.ClaimParams{Request: 1})
	testkit.Is(t, err, nil)
	token := claimed.Grant.Token
	testkit.Is(t, errorOf(c.Renew(bg, a, token, hapax.RenewParams{Seq: 2})), nil)
	testkit.Equal(t, asError(t, errorOf(c.Renew(bg, a, token, hapax.RenewParams{Seq: 1, Mark: true}))).Reply, "invalid")
	testkit.Is(t, errorOf(c.Renew(bg, a, token, hapax.RenewParams{Seq: 3, Mark: true, Checkpoint: 2})), nil)

	// Zero values must not let the work run again.
	testkit.Is(t, c.Release(bg, a, token, hapax.ReleaseParams{}), nil)
	testkit.Equal(t, asError(t, c.Resolve(bg, a, token, hapax.ResolveParams{Reason: "none"})).Reply, "invalid")
	_, err = c.Claim(bg, a, hapax.ClaimParams{Request: 1})
	testkit.Is(t, err, hapax.ErrInDoubt)
	testkit.Equal(t, string(asError(t, err).Doubt.Checkpoint), "2")

	for _, result := range []int{6, 7} {
		verdict := hapax.ResolveParams{Complete: &hapax.CompleteParams{Result: result}, Reason: "found"}
		verdict.Replaces = record(t, c, "k").Digest
		testkit.Is(t, c.Resolve(bg, a, token, verdict), nil)
	}
	claimed, err = c.Claim(bg, a, hapax.ClaimParams{Request: 1})
	testkit.Is(t, err, nil)
	testkit.Equal(t, claimed, hapax.Claimed{Outcome: hapax.OutcomeSuccess, Result: &hapax.Result{Data: []byte("7"), JSON: true}})
}

func TestRenewReportsAMarkThatIsNotSet(t *testing.T) {
	proxy := testkit.Env(t, "HAPAX_FAULTY_PROXY") + "/" + wire.Nonce() + "/renew:unmarked"
	c := testkit.Client(t, hapax.Config{Nodes: []string{proxy}})
	_, err := c.Renew(bg, hapax.Address{Operation: operation, Key: "k"}, 1, hapax.RenewParams{Seq: 1, Mark: true})
	testkit.Equal(t, asError(t, err).Reply, "conflict")
}

func TestRecordsListsAllPagesAndAnyKey(t *testing.T) {
	smallPages := testkit.Proxy(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			r.URL.RawQuery += "&limit=1"
		}
		return false
	})
	c := testkit.Client(t, hapax.Config{Nodes: []string{smallPages}})
	keys := []string{"a", "\uFFFD", "\xfe", "\xff"}
	for _, key := range keys {
		testkit.Is(t, errorOf(execute(c, key, 1, 7, nil)), nil)
	}
	var listed []string
	testkit.Is(t, c.Records(bg, hapax.Query{}, func(r hapax.Record) error {
		listed = append(listed, r.Key)
		return nil
	}), nil)
	slices.Sort(listed)
	testkit.Equal(t, listed, keys)
	testkit.Is(t, c.Records(bg, hapax.Query{}, func(hapax.Record) error { return errBroken }), errBroken)
}

func TestAClaimDoesNotTakeARefusalForASuccess(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	testkit.Is(t, errorOf(execute(c, "k", 1, 0, hapax.Reject("declined"))), hapax.ErrRejected)
	_, err := c.Claim(bg, hapax.Address{Operation: operation, Key: "k"}, hapax.ClaimParams{Request: 1})
	testkit.Is(t, err, hapax.ErrRejected)
	testkit.Equal(t, string(asError(t, err).Result.Data), `"declined"`)

	done, err := execute(c, "k", 1, 7, nil)
	testkit.Is(t, err, hapax.ErrRejected)
	testkit.Equal(t, done.Replayed, false)
}

func TestAPlainClaimLapsesIntoDoubt(t *testing.T) {
	t.Parallel()
	c, a := testkit.Client(t, hapax.Config{}), hapax.Address{Operation: operation, Key: "k"}
	var bank ledger
	for range 2 { // The first holder pays and dies.
		if claimed, _ := c.Claim(bg, a, hapax.ClaimParams{Request: 1, Lease: time.Second, Wait: time.Minute}); claimed.Grant != nil {
			bank.effects++
		}
	}
	testkit.Equal(t, []any{bank.effects, record(t, c, "k").State}, []any{1, hapax.StateInDoubt})
}

func TestAClaimWithManualMarkIsTakenOver(t *testing.T) {
	t.Parallel()
	c, a := testkit.Client(t, hapax.Config{}), hapax.Address{Operation: operation, Key: "k"}
	testkit.Is(t, errorOf(c.Claim(bg, a, hapax.ClaimParams{Request: 1, Lease: time.Second, ManualMark: true})), nil)
	testkit.Is(t, errorOf(execute(c, "k", 1, 7, nil)), nil)
}
