package hapax_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

type (
	paid struct {
		ID     string
		Amount int64
	}
	renamed struct {
		ID    string
		Cents int64 `json:",omitempty"`
	}
	migrating renamed
	totalled  struct {
		Net  int
		Note string `json:",omitempty"`
	}
)

func (m *migrating) UnmarshalJSON(data []byte) error {
	var old paid
	err := json.Unmarshal(data, &old)
	*m = migrating{old.ID, old.Amount}
	return err
}

func (t totalled) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"Net":%d,"Gross":%d}`, t.Net, 2*t.Net), nil
}

func TestAReplayIntoRenamedFieldsIsSpent(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	testkit.Is(t, errorOf(execute(c, "k", 1, paid{"ch_1", 1234}, nil)), nil)
	testkit.Is(t, errorOf(execute(c, "k", 1, renamed{}, nil)), hapax.ErrSpent)
}

func TestWhichChangesOfATypeStillDecode(t *testing.T) {
	const stored = `{"ID":"ch_1","Amount":1234}`
	type added struct {
		paid
		Fee int
	}
	type folded struct{ Id, Note string }
	for i, test := range []struct {
		stored string
		target any
		fits   bool
	}{
		{stored, new(*renamed), false},
		{stored, new(struct{ renamed }), false},
		{stored, new(struct{ Charge paid }), false},
		{`{"Lines":[{"a":` + stored + `}]}`, new(struct{ Lines []map[string]*renamed }), false},
		{`{"Amount":1,"Gross":2}`, new(totalled), false},
		{stored, new(added), false},
		{stored, new(struct {
			paid
			Refunded bool
		}), false},
		{stored, new(struct {
			paid
			Fee *paid
		}), true},
		{stored, new(struct {
			paid
			Fee paid
		}), false},
		{stored, new(struct {
			paid
			Fee big.Int
		}), false},
		{stored, new(struct {
			paid
			Fee int `json:",string"`
		}), false},
		{stored, new(struct {
			paid
			Fee int `json:",omitempty"`
		}), true},
		{stored, new(struct {
			paid
			Fee int `json:"-"`
		}), false},
		{stored, new(struct {
			paid
			Fee int `json:"-" hapax:"-"`
		}), true},
		{stored, new(struct {
			paid
			Note  string
			Lines []int
		}), true},
		{`{"ID":"ch_1"}`, new(struct {
			ID string
			*Receipt
		}), true},
		{`{"ID":"ch_1","Amount":null}`, new(paid), false},
		{`[1,null]`, new([]int), false},
		{`[1]`, new([2]int), false},
		{`null`, new(int), false},
		{`null`, new(paid), false},
		{`null`, new(*paid), true},
		{stored, new(struct{ ID string }), true},
		{stored, new(migrating), true},
		{stored, new(map[string]any), true},
		{`{"ID":"ch_1"}`, new(folded), true},
		{`{"Net":1,"Gross":2}`, new(totalled), true},
	} {
		err := (&hapax.Result{Data: []byte(test.stored), JSON: true}).Decode(test.target)
		if (err == nil) != test.fits {
			t.Errorf("%d: reading %s into %T gives the error %v", i, test.stored, test.target, err)
		}
	}
}

func TestARenamedCheckpointDoesNotStartOver(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	work := func(ctx context.Context, run *hapax.Run) (int, error) {
		if found, err := run.LastCheckpoint(new(struct{ NextPage int })); found {
			return 0, err
		}
		testkit.Is(t, run.Checkpoint(ctx, struct{ Page int }{2}), nil)
		return 0, errBroken
	}
	testkit.Is(t, errorOf(hapax.Execute(bg, c, operation, "k", 1, work, hapax.ManualMark())), errBroken)
	testkit.Is(t, errorOf(hapax.Execute(bg, c, operation, "k", 1, work, hapax.ManualMark())), hapax.ErrUnrecorded)
}

func TestAReplayThatLacksANumberIsSpent(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	testkit.Is(t, errorOf(execute(c, "k", 1, struct{ ID string }{"ch_1"}, nil)), nil)
	testkit.Is(t, errorOf(execute(c, "k", 1, paid{"ch_2", 1234}, nil)), hapax.ErrSpent)
}

func TestTheFirstCallerGetsWhatARetryGetsInAnInterface(t *testing.T) {
	type receipt struct {
		Details map[string]any
		Lines   []*booking
		Secret  string `json:"-"`
	}
	c := testkit.Client(t, hapax.Config{})
	returned := receipt{map[string]any{"fee": 150}, []*booking{{Op: credit{5}}}, "shown once"}
	first, err := execute(c, "k", 1, returned, nil)
	testkit.Is(t, err, nil)
	retry, err := execute(c, "k", 1, receipt{}, nil)
	testkit.Is(t, err, nil)

	retry.Value.Secret = returned.Secret
	testkit.Equal(t, first.Value, retry.Value)
	testkit.Equal(t, []any{returned.Details["fee"], returned.Lines[0].Op}, []any{150, credit{5}})
}
