package hapax_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
)

type (
	credit   struct{ Amount int }
	debit    struct{ Amount int }
	booking  struct{ Op, Note any }
	payout   struct{ To transfer }
	transfer struct {
		IBAN   string    `json:"-"`
		cents  int       `json:"-"`
		Op     any       `json:"-"`
		Parent *transfer `json:"-"`
		Trace  string    `json:"-" hapax:"-"`
	}
)

func TestExactRequestTellsApartWhatJSONDoesNot(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	onlyOp := map[string]string{"op": "/Op"}
	for name, test := range map[string]struct {
		first, second any
		fields        map[string]string
		want          error
	}{
		"in an interface": {booking{Op: credit{10}}, booking{Op: debit{10}}, nil, hapax.ErrMismatch},
		"the request":     {credit{10}, debit{10}, nil, hapax.ErrMismatch},
		"in collections":  {map[int][]any{1: {[]credit{{10}}}}, map[int][]any{1: {[]debit{{10}}}}, nil, hapax.ErrMismatch},
		"tagged":          {transfer{IBAN: "DE1"}, transfer{IBAN: "DE2"}, nil, hapax.ErrMismatch},
		"empty at first":  {payout{}, payout{transfer{IBAN: "DE2"}}, map[string]string{"to": "/To"}, hapax.ErrMismatch},
		"unexported":      {transfer{cents: 1}, transfer{cents: 2}, nil, hapax.ErrMismatch},
		"embedded":        {struct{ *transfer }{&transfer{IBAN: "DE1"}}, struct{ *transfer }{&transfer{}}, nil, hapax.ErrMismatch},
		"type in tagged":  {transfer{Op: credit{10}}, transfer{Op: debit{10}}, nil, hapax.ErrMismatch},
		"in a field":      {booking{Op: credit{10}}, booking{Op: debit{10}}, onlyOp, hapax.ErrMismatch},
		"value in field":  {booking{Op: credit{10}}, booking{Op: credit{11}}, onlyOp, hapax.ErrMismatch},
		"outside fields":  {booking{credit{10}, credit{1}}, booking{credit{10}, debit{2}}, onlyOp, nil},
		"pointers":        {booking{Op: credit{10}}, &booking{Op: &credit{10}}, nil, nil},
		"numbers":         {booking{Op: 1}, booking{Op: json.Number("1.0")}, nil, nil},
		"left out":        {transfer{Trace: "a"}, transfer{Trace: "b"}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			opts := []hapax.Option{hapax.ExactRequest(), hapax.Fields(test.fields)}
			testkit.Is(t, errorOf(execute(c, name, test.first, 7, nil, opts...)), nil)
			testkit.Is(t, errorOf(execute(c, name, test.first, 7, nil, opts...)), nil)
			testkit.Is(t, errorOf(execute(c, name, test.second, 7, nil, opts...)), test.want)
		})
	}

	cycle := new(transfer)
	cycle.Parent = cycle
	for _, request := range []any{cycle, transfer{Op: func() {}}} {
		testkit.Equal(t, asError(t, errorOf(execute(c, "k", request, 7, nil, hapax.ExactRequest()))).Reply, "invalid")
	}
}

func TestExactRequestStillMatchesEarlierKeys(t *testing.T) {
	c, request := testkit.Client(t, hapax.Config{}), booking{Op: credit{10}}
	testkit.Is(t, errorOf(execute(c, "k", request, 7, nil)), nil)
	done, err := execute(c, "k", request, 8, nil, hapax.ExactRequest())
	testkit.Is(t, err, nil)
	testkit.Equal(t, done.Value, 7)

	claimed, err := c.Claim(bg, hapax.Address{Operation: operation, Key: "k"}, hapax.ClaimParams{Request: request, ExactRequest: true})
	testkit.Is(t, err, nil)
	testkit.Equal(t, claimed.Outcome, hapax.OutcomeSuccess)
}

func TestTheFormOfAnExactRequestIsFrozen(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	const form = `{"json":{"Op":{},"Note":null},"unwritten":{
		"types":{"":"hapax_test.booking","/Op":"hapax_test.transfer"},"tagged":{"/Op/transfer.IBAN":"DE1"}}}`
	testkit.Is(t, errorOf(execute(c, "k", json.RawMessage(form), 7, nil)), nil)
	testkit.Is(t, errorOf(execute(c, "k", booking{Op: transfer{IBAN: "DE1"}}, 7, nil, hapax.ExactRequest())), nil)
}

func TestWhatIsNotComparedIsLoggedOnce(t *testing.T) {
	var log testkit.Log
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	for _, request := range []any{credit{1}, booking{1, time.Now()}, transfer{Trace: "a"}} {
		execute(c, "k", request, 7, nil)
	}
	testkit.Equal(t, log.Count("ExactRequest"), 0)

	for range 2 {
		execute(c, "k", booking{credit{1}, transfer{IBAN: "DE1"}}, 7, nil)
	}
	testkit.Equal(t, []int{log.Count("hapax_test.credit"), log.Count("transfer.IBAN"), log.Count("DE1")}, []int{1, 1, 0})
}

func TestNoErrorAdvisesToHideAFieldOfARequest(t *testing.T) {
	err := errorOf(execute(testkit.Client(t, hapax.Config{}), "k", struct{ cents int }{1}, 7, nil))
	testkit.Equal(t, []bool{strings.Contains(err.Error(), "export it"), strings.Contains(err.Error(), `json:"-"`)}, []bool{true, false})
}

func TestAPointerOfFieldsThatNoRequestHasHadIsLoggedOnce(t *testing.T) {
	var log testkit.Log
	c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
	fields := hapax.Fields(map[string]string{"order": "/order", "amount": "/ammount", "line": "/a~1b/0"})
	testkit.Is(t, errorOf(execute(c, "a", map[string]any{"order": 1, "amount": 10, "a/b": []int{1}}, 7, nil, fields)), nil)
	testkit.Is(t, errorOf(execute(c, "b", map[string]any{"order": 2, "amount": 10}, 7, nil, fields)), nil)
	testkit.Equal(t, []int{log.Count("check its spelling"), log.Count("/ammount")}, []int{1, 1})
}
