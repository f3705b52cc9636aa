package hapax_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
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
	command[T any] struct{ Op T }
	unnamed        = struct {
		Amount int
		IBAN   string `json:"-"`
	}
)

func TestRequestsWithTheSameJSONAreToldApart(t *testing.T) {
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
		"anonymous":       {struct{ Op credit }{credit{10}}, struct{ Op debit }{debit{10}}, nil, hapax.ErrMismatch},
		"generic":         {command[credit]{credit{10}}, command[debit]{debit{10}}, nil, hapax.ErrMismatch},
		"around fields":   {credit{10}, debit{10}, map[string]string{"amount": "/Amount"}, hapax.ErrMismatch},
		"unnamed, tagged": {unnamed{Amount: 1}, unnamed{Amount: 1, IBAN: "DE2"}, nil, hapax.ErrMismatch},
		"left out":        {transfer{Trace: "a"}, transfer{Trace: "b"}, nil, nil},
	} {
		for prefix, form := range map[string]hapax.Option{"": hapax.Label(""), "exact, ": hapax.ExactRequest()} {
			t.Run(prefix+name, func(t *testing.T) {
				var bank ledger
				opts := []hapax.Option{form, hapax.Fields(test.fields)}
				testkit.Is(t, bank.pay(c, t.Name(), test.first, nil, opts...), nil)
				testkit.Is(t, bank.pay(c, t.Name(), test.first, nil, opts...), nil)
				testkit.Is(t, bank.pay(c, t.Name(), test.second, nil, opts...), test.want)
				testkit.Equal(t, bank.effects, 1)
			})
		}
	}
}

func TestANewFieldThatIsNilIsNoMismatchAndAnyOtherNullIs(t *testing.T) {
	before := func(more any) any {
		type order struct{ More any }
		return order{more}
	}
	after := func(more any, coupon *int) any {
		type order struct {
			More   any
			Coupon *int
		}
		return order{more, coupon}
	}
	patch := func(coupon string) any {
		type order struct {
			ID     int
			Coupon json.RawMessage `json:",omitempty"`
		}
		return order{1, json.RawMessage(coupon)}
	}
	type Email struct{ To *string }
	type change struct {
		ID int
		*Email
	}

	c := testkit.Client(t, hapax.Config{})
	for name, test := range map[string]struct {
		first, second any
		want          error
	}{
		"added":    {before(1), after(1, nil), nil},
		"removed":  {after(1, nil), before(1), nil},
		"set":      {before(1), after(1, new(int)), hapax.ErrMismatch},
		"in a map": {before(map[string]any{}), before(map[string]any{"a": nil}), hapax.ErrMismatch},
		"embedded": {change{1, nil}, change{1, &Email{}}, hapax.ErrMismatch},
		"a patch":  {patch(""), patch("null"), hapax.ErrMismatch},
	} {
		t.Run(name, func(t *testing.T) {
			var bank ledger
			testkit.Is(t, bank.pay(c, t.Name(), test.first, nil), nil)
			testkit.Is(t, bank.pay(c, t.Name(), test.second, nil), test.want)
		})
	}
}

func TestAHiddenFieldWithoutAFormIsRefused(t *testing.T) {
	c, cycle := testkit.Client(t, hapax.Config{}), new(transfer)
	cycle.Parent = cycle
	for _, request := range []any{cycle, transfer{Op: func() {}}} {
		var bank ledger
		err := asError(t, bank.pay(c, "k", request, nil))
		testkit.Equal(t, []any{err.Reply, strings.Contains(err.Error(), `hapax:"-"`), bank.effects}, []any{"invalid", true, 0})
	}
}

func TestTheContextAndTheLockOfARequestDoNotCount(t *testing.T) {
	type params struct {
		Amount  int
		Context context.Context `json:"-"`
		Lock    *sync.Mutex     `json:"-"`
	}
	var bank ledger
	c := testkit.Client(t, hapax.Config{})
	ctx, cancel := context.WithCancel(bg)
	defer cancel()
	testkit.Is(t, bank.pay(c, "k", params{5, ctx, new(sync.Mutex)}, nil), nil)
	testkit.Is(t, bank.pay(c, "k", params{Amount: 5}, nil), nil)
	testkit.Equal(t, bank.effects, 1)
}

func TestAMismatchOfTypesIsExplained(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	testkit.Is(t, errorOf(execute(c, "k", credit{5}, 7, nil)), nil)
	err := asError(t, errorOf(execute(c, "k", debit{5}, 7, nil)))
	testkit.Equal(t, []any{err.Fields, strings.Contains(err.Detail, `json:"-"`)}, []any{[]string{"hapax:types:go"}, true})
}

func TestARecordWithoutTypesMatchesAnyType(t *testing.T) {
	var bank ledger
	c := testkit.Client(t, hapax.Config{})
	testkit.Is(t, bank.pay(c, "k", json.RawMessage(`{"Amount":5}`), nil), nil)
	testkit.Is(t, bank.pay(c, "k", credit{5}, nil), nil)
	testkit.Equal(t, bank.effects, 1)
}

// Records keep this digest for as long as they last.
func TestTheDigestOfTypesIsFrozen(t *testing.T) {
	c, _, relay := relayed(t, hapax.Config{}, (*testkit.Call).Forward)
	for key, test := range map[string]struct{ request, want any }{
		"plain":   {map[string]any{"at": time.Unix(1, 0), "lines": []int{1}}, nil},
		"named":   {&booking{Op: transfer{IBAN: "DE1"}}, `{"types":[" hapax_test.booking","/Op hapax_test.transfer"],"tagged":{"/Op/transfer.IBAN":"DE1"}}`},
		"generic": {command[*credit]{&credit{}}, `{"types":[" hapax_test.command[hapax_test.credit]"],"tagged":{}}`},
	} {
		if description, ok := test.want.(string); ok {
			test.want = "go:" + wire.Digest([]byte(description))
		}
		before := len(relay.Calls())
		testkit.Is(t, errorOf(execute(c, key, test.request, 7, nil)), nil)
		testkit.Equal(t, relay.Calls()[before].Body["types"], test.want)
	}
}

func TestARequestThatSaysNothingIsRefused(t *testing.T) {
	type optional struct {
		Amount int     `json:",omitempty"`
		To     *string `json:"to"`
	}
	c, order := testkit.Client(t, hapax.Config{}), map[string]any{"amount": 5}
	for name, test := range map[string]struct {
		request any
		fields  map[string]string
	}{
		"nil":               {request: order["ammount"]},
		"nil pointer":       {request: (*credit)(nil)},
		"empty text":        {request: url.Values{}.Get("ammount")},
		"empty bytes":       {request: []byte{}},
		"empty raw JSON":    {request: json.RawMessage(nil)},
		"empty list":        {request: []credit{}},
		"empty map":         {request: map[string]any{}},
		"only nil members":  {request: map[string]any{"amount": order["ammount"]}},
		"only unset fields": {request: optional{}},
		"no pointer finds":  {order, map[string]string{"amount": "/ammount"}},
		"a misspelt field":  {booking{1, 2}, map[string]string{"op": "/Op", "note": "/note"}},
	} {
		t.Run(name, func(t *testing.T) {
			var bank ledger
			err := bank.pay(c, name, test.request, nil, hapax.Fields(test.fields))
			testkit.Equal(t, bank.effects, 0)
			testkit.Equal(t, asError(t, err).Reply, "invalid")
		})
	}

	for i, constant := range []any{struct{}{}, json.RawMessage("null"), 0, false, credit{}, transfer{IBAN: "DE1"}} {
		testkit.Is(t, errorOf(execute(c, fmt.Sprint("k", i), constant, 7, nil)), nil)
	}
	unset := hapax.Fields(map[string]string{"op": "/Op", "amount": "/Note/Amount"})
	testkit.Is(t, errorOf(execute(c, "unset", struct {
		Op   int
		Note *optional
	}{Op: 1}, 7, nil, unset)), nil)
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
