package hapax

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"hapax/internal/exact"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

// An Address names a record. An empty Tenant means the client's, and Key may hold any bytes.
type Address struct {
	Tenant, Operation, Key string
}

// ClaimParams are the arguments of [Client.Claim]. The options of [Execute] with the same names describe them.
type ClaimParams struct {
	Request   any
	Fields    map[string]string
	Wait      time.Duration // at most a minute
	Lease     time.Duration
	FirstSent time.Time
	QueuedAt  time.Time
	Label     string
	Value     string
	Revision  *int64 // nil for a plain key
	Expect    *int64

	FirstSentFromKey bool
	ExactRequest     bool
	// ManualMark lets the next caller take over a claim that lapses before [Client.Renew] has marked it. Otherwise it is in doubt.
	ManualMark bool
}

// Claimed is the reply to a claim: a grant, or else the success of an earlier run.
type Claimed struct {
	Grant   *Grant // nil if the work has succeeded before
	Outcome Outcome
	Result  *Result // nil if none is stored
}

// A Grant is the right to run the work.
type Grant struct {
	Token      uint64 // 0 if the policy lets the work run without a claim
	Attempt    int
	LeaseLeft  time.Duration   // counted from the call of Claim
	PriorMark  bool            // an earlier attempt may have had its effect
	Recovered  bool            // the first reply with this grant was lost
	Checkpoint json.RawMessage // of an earlier attempt, or nil
	Previous   *int64          // the highest revision that has succeeded, or nil
	StepKey    string          // see [Run.StepKey]
}

// Claim claims a key. Unlike with [Execute], the caller must renew and end the claim.
// If the work ran before and did not succeed, the error is [ErrRejected].
func (c *Client) Claim(ctx context.Context, a Address, p ClaimParams) (Claimed, error) {
	bodies, err := c.claimBodies(a.Operation, p)
	if err != nil {
		return Claimed{}, err
	}
	lease.NoteClaim(ctx)

	var r *wire.Reply
	for _, body := range bodies {
		if p.ManualMark {
			body["mark"] = false
		}
		if r, err = c.call(ctx, "claim", a, body.Add(wire.Body{"nonce": wire.Nonce()})); !errors.Is(err, ErrMismatch) {
			break
		}
	}
	if err != nil {
		return Claimed{}, err
	}
	if r.Name != "granted" {
		return Claimed{Outcome: Outcome(r.Outcome), Result: resultOf(r)}, refusalOf(r)
	}
	return Claimed{Grant: &Grant{
		Token: r.Token, Attempt: r.Attempt, LeaseLeft: wire.Millis(r.LeaseLeftMS),
		PriorMark: r.PriorMark, Recovered: r.Recovered, Checkpoint: r.LastCheckpoint(), Previous: r.Previous, StepKey: r.StepKey,
	}}, nil
}

func (p ClaimParams) body() (wire.Body, error) {
	body, err := p.bodyWithoutRequest()
	if err != nil {
		return nil, err
	}
	return body, setRequest(body, p.Request, p.Fields)
}

func (p ClaimParams) bodyWithoutRequest() (wire.Body, error) {
	if err := errors.Join(wire.CheckDuration("Wait", p.Wait), wire.CheckDuration("Lease", p.Lease)); err != nil {
		return nil, invalid("options", err)
	}
	body := wire.Body{
		"wait_ms":  p.Wait.Milliseconds(),
		"lease_ms": wire.Optional(p.Lease.Milliseconds()),
		"label":    wire.Optional(p.Label),
		"value":    wire.Optional(p.Value),
		"holder":   wire.Holder(),
	}
	if !p.FirstSent.IsZero() {
		body["first_sent"] = p.FirstSent.UTC().Format(time.RFC3339Nano)
	}
	if ms := p.QueuedAt.UnixMilli(); ms > 0 { // Brokers write 0 or -1 for a message without a time.
		body["queued_at_ms"] = ms
	}
	if p.FirstSentFromKey {
		body["first_sent_from"] = "key"
	}
	return body, setRevisions(body, p.Revision, p.Expect)
}

func setRequest(body wire.Body, request any, fields map[string]string) error {
	if len(fields) > 0 {
		body["fields"] = fields
	}
	if data, ok := request.([]byte); ok {
		body["fingerprint"] = wire.Digest(data)
		return nil
	}
	data, err := exact.Marshal(request)
	if err != nil {
		return invalid("the request cannot be compared", err)
	}
	body["request"] = json.RawMessage(data)
	return nil
}

// RenewParams are the arguments of [Client.Renew].
type RenewParams struct {
	Seq        int // Mark and Checkpoint take effect only if it is above the last one, so count from 1.
	Mark       bool
	Checkpoint any // nil keeps the last one
	Lease      time.Duration
}

// Renew extends a lease, and returns what is left of it, counted from this call. A mark that is not set is an error.
func (c *Client) Renew(ctx context.Context, a Address, token uint64, p RenewParams) (time.Duration, error) {
	if err := wire.CheckDuration("Lease", p.Lease); err != nil {
		return 0, invalid("options", err)
	}
	body := wire.Body{"token": digits(token), "seq": p.Seq, "mark": p.Mark, "lease_ms": wire.Optional(p.Lease.Milliseconds())}
	if p.Checkpoint != nil {
		data, err := exact.Marshal(p.Checkpoint)
		if err != nil {
			return 0, invalid("the checkpoint cannot be stored", err)
		}
		body["checkpoint"], body["checkpoint_encoding"] = data, "base64"
	}
	r, err := c.call(ctx, "renew", a, body)
	if err != nil {
		return 0, err
	}
	if p.Mark && !r.Marked && token != 0 {
		return 0, &Error{Reply: "conflict", Detail: "the mark is not set: Seq must be above the last one"}
	}
	return wire.Millis(r.LeaseLeftMS), nil
}

// CompleteParams are the arguments of [Client.Complete].
type CompleteParams struct {
	Outcome    Outcome // the default is OutcomeSuccess
	Result     any
	OmitResult bool // store only the result's length and digest
	Retention  time.Duration
}

// Complete ends a claim with an outcome.
func (c *Client) Complete(ctx context.Context, a Address, token uint64, p CompleteParams) error {
	body := wire.Body{"token": digits(token)}
	if err := p.addTo(body); err != nil {
		return err
	}
	_, err := c.call(ctx, "complete", a, body)
	return err
}

func (p CompleteParams) addTo(body wire.Body) error {
	result, err := encode(p.Result)
	if err := errors.Join(err, wire.CheckDuration("Retention", p.Retention)); err != nil {
		return invalid("the outcome cannot be stored", err)
	}
	body["outcome"], body["retention_ms"] = cmp.Or(p.Outcome, OutcomeSuccess), wire.Optional(p.Retention.Milliseconds())
	body.SetResult(result.Data, result.JSON)
	if p.OmitResult {
		body.OmitResult()
	}
	return nil
}

// ReleaseParams are the arguments of [Client.Release].
type ReleaseParams struct {
	NothingHappened bool // lets the next caller run the work; without it, the key is in doubt
	Reason          string
}

// Release ends a claim without an outcome.
func (c *Client) Release(ctx context.Context, a Address, token uint64, p ReleaseParams) error {
	body := wire.Body{"token": digits(token), "unknown": !p.NothingHappened, "reason": wire.Clip(p.Reason, wire.MaxReason)}
	_, err := c.call(ctx, "release", a, body)
	return err
}

// ResolveParams are the arguments of [Client.Resolve]. Set either Complete or NothingHappened.
type ResolveParams struct {
	Complete        *CompleteParams
	NothingHappened bool
	Reason          string
	Replaces        string // the Record.Digest of a wrong outcome that an earlier Resolve stored

	// A verdict on a flow needs one of these.
	Step      string // the step that it decides; the flow then goes on
	WholeFlow bool   // Complete ends the flow, and NothingHappened lets it go on
}

// Resolve decides about a key in doubt.
func (c *Client) Resolve(ctx context.Context, a Address, token uint64, p ResolveParams) error {
	if p.NothingHappened == (p.Complete != nil) {
		return invalid("set either Complete or NothingHappened", nil)
	}
	body := wire.Body{
		"token":    digits(token),
		"verdict":  "release",
		"reason":   wire.Clip(p.Reason, wire.MaxReason),
		"replaces": wire.Optional(p.Replaces),
		"step":     wire.Optional(p.Step),
		"flow":     wire.Optional(p.WholeFlow),
	}
	if p.Complete != nil {
		body["verdict"] = "complete"
		if err := p.Complete.addTo(body); err != nil {
			return err
		}
	}
	_, err := c.call(ctx, "resolve", a, body)
	return err
}

// ForgetParams are the arguments of [Client.Forget].
type ForgetParams struct {
	Reset  bool // also forget that the work ran, so that it may run again
	Force  bool // also delete a running claim
	Reason string
}

// Forget erases the result of the record whose last token this is.
func (c *Client) Forget(ctx context.Context, a Address, token uint64, p ForgetParams) error {
	body := wire.Body{"token": digits(token), "force": p.Force, "reason": wire.Clip(p.Reason, wire.MaxReason)}
	if p.Reset {
		body["mode"] = "reset"
	}
	_, err := c.call(ctx, "forget", a, body)
	return err
}

func (c *Client) call(ctx context.Context, verb string, a Address, body wire.Body) (*wire.Reply, error) {
	address := c.address(a)
	reply, err := c.wire().Call(ctx, verb, address.Body(body), c.wire().Timeout())
	return reply, exported(address, err)
}

func (c *Client) address(a Address) wire.Address {
	a.Tenant = cmp.Or(a.Tenant, c.wire().Tenant())
	return wire.Address(a)
}

func digits(token uint64) string {
	return strconv.FormatUint(token, 10)
}
