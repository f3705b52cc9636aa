package hapaxhttp

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

func TestInvalidOptions(t *testing.T) {
	client := testkit.Client(t, hapax.Config{})
	for want, opts := range map[string][]Option{
		"Caller is required":           {Caller[string](nil)},
		"no segment":                   {Tenant("a/b/c/d"), constantCaller("m")},
		"the operation":                {Operation("Pay")},
		"Methods is empty":             {Methods()},
		"is not POST":                  {Methods("post")},
		"is not header:NAME":           {KeyFrom("json:id")},
		"KeyFrom: authorization":       {KeyFrom("header:Authorization")},
		"FingerprintHeaders: cookie":   {FingerprintHeaders("Cookie")},
		"is not key, header":           {FirstSentFrom("now")},
		"FirstSentFrom: cookie":        {FirstSentFrom("header:Cookie")},
		"also in FingerprintHeaders":   {FirstSentFrom("header"), FingerprintHeaders("Idempotency-First-Sent")},
		"not a header name":            {KeepHeaders("a b")},
		"cannot be stored":             {KeepHeaders("Set-Cookie")},
		"needed to read":               {DropHeaders("Content-Type")},
		"also in KeepHeaders":          {KeepHeaders("X-A"), DropHeaders("x-a")},
		"Only and Ignore":              {Only("/a"), Ignore("/b")},
		"not a JSON pointer":           {Only("a")},
		"not a status":                 {Outcomes(map[int]Outcome{100: OutcomeRelease})},
		"is not success":               {Outcomes(map[int]Outcome{404: "released"})},
		"excludes Required":            {KeyFrom("path:id"), Required(false)},
		"only a 2xx":                   {Webhook(Stripe, RetryOnFailure), Outcomes(map[int]Outcome{400: OutcomeRejected})},
		"Hapax-Outcome: release":       {Strict(false)},
		"the sender's Secret":          {Webhook(Stripe), Operation("hooks")},
		"Secret is empty":              {Webhook(Stripe), Operation("hooks"), Secret("")},
		"VerifiedByProxy apply only":   {Secret("whsec_1")},
		"excludes PassWhenUnavailable": {Webhook(Stripe), Operation("hooks"), Secret("whsec_1"), PassWhenUnavailable(true)},
		"Required(false) and":          {Webhook(Stripe), Operation("hooks"), Secret("whsec_1"), Required(false)},
		"over 1 MiB: use Verify":       {Webhook(GitHub), Operation("hooks"), Secret("whsec_1"), RequestBytes(2 << 20)},
		"lookup of Recover":            {Recover(time.Hour, nil)},
		"Operation of its own":         {Webhook(Stripe, RetryOnFailure)},
		"is not RetryOnFailure":        {Webhook(Stripe, "")},
		"is not Stripe":                {Webhook("", RetryOnFailure)},
		"KeyFromAll is empty":          {KeyFromAll()},
		"KeyFrom: cookie":              {KeyFromAll("json:/id", "header:Cookie")},
		"Wait is":                      {Wait(10)},
		"is not a limit":               {RequestBytes(0)},
		"Verify is nil":                {Verify(nil)},
		"Refusal is nil":               {Refusal(nil)},
		"only to a Webhook":            {AnyPath(true)},
		"KeepBody needs Verify":        {Webhook(Twilio, RetryOnFailure), Operation("hooks"), KeepBody(true)},
		"excludes a key in the body":   {Webhook(Adyen, RetryOnFailure), Operation("hooks"), RequestBytes(2 << 20)},
		"Webhook cannot be":            {Webhook(Stripe, RetryOnFailure), Operation("hooks"), Only("/a")},
	} {
		if _, err := New(client, append([]Option{OneCaller()}, opts...)...); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "whsec") {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
	if testkit.Escape(func() { Middleware(client) }) == nil {
		t.Error("Middleware accepts no caller")
	}
}

type uuid [16]byte

type redacted int

func (redacted) String() string { return "hidden" }

func constantCaller[ID CallerID](id ID) Option {
	return Caller(func(*http.Request) ID { return id })
}

func TestCallers(t *testing.T) {
	for want, caller := range map[string]Option{
		"acme/42":                                   constantCaller(redacted(42)),
		"acme/9223372036854775808":                  constantCaller(uint64(1 << 63)),
		"acme/" + wire.Digest([]byte{0xff}):         constantCaller("\xff"),
		"acme/ab000000-0000-0000-0000-000000000001": constantCaller(uuid{0: 0xab, 15: 1}),
	} {
		c := config{tenant: "acme"}
		caller(&c)
		got, _, refusal := c.tenantOf(nil)
		testkit.Equal(t, []any{got, refusal == nil}, []any{want, true})
	}
	for _, missing := range []Option{constantCaller(0), constantCaller(uuid{}), constantCaller("<nil>")} {
		c := config{client: (*wire.Client)(testkit.Client(t, hapax.Config{}))}
		missing(&c)
		_, _, refusal := c.tenantOf(nil)
		testkit.Equal(t, refusal, noCaller())
	}
}

func TestRefusalsEqualTheTable(t *testing.T) {
	type document struct {
		Status  int
		Headers map[string]string
		Body    any
	}
	var table struct{ Refusals map[string]document }
	data, err := os.ReadFile("../../http-cases.json")
	testkit.Is(t, err, nil)
	testkit.Is(t, json.Unmarshal(data, &table), nil)
	got := map[string]document{}
	for name, refusal := range map[string]*wire.Response{
		"no_key": noKey("idempotency-key"), "no_caller": noCaller(), "unverified": unverified(),
		"unstable_caller": unstableCaller(), "unprotectable": unprotectable(), "too_large": tooLarge(), "unreadable": unreadable(),
		"unavailable": notClaimed("unavailable"), "forbidden": notClaimed("forbidden"),
	} {
		w := httptest.NewRecorder()
		respond(w, refusal)
		w.Header().Del("Content-Length")
		d := document{Status: w.Code, Headers: map[string]string{}}
		for name := range w.Header() {
			d.Headers[strings.ToLower(name)] = w.Header().Get(name)
		}
		testkit.Is(t, json.Unmarshal(w.Body.Bytes(), &d.Body), nil)
		got[name] = d
	}
	testkit.Equal(t, got, table.Refusals)
}
