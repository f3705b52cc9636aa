package hapax

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"hapax/internal/wire"
)

// A State is the state of a record.
type State string

// The states of a record.
const (
	StateAbsent    State = "absent"
	StateClaimed   State = "claimed"
	StateOpen      State = "open"
	StateInDoubt   State = "in_doubt"
	StateCompleted State = "completed"
	StateSpent     State = "spent"
)

// A Record is what the cluster knows about a key. What it does not have, or does not show to this client, is zero.
type Record struct {
	Address
	State        State
	Since, Until time.Time // when the state began, and when it ends without further calls

	Revisions *Revisions // nil for a plain key
	Flow      *Journal   // nil unless it is a flow or a one-step form that has not ended
	Imported  bool       // the record comes from an import

	// These describe the last attempt.
	Token         uint64
	Attempt       int
	Marked        bool
	Checkpoint    json.RawMessage
	Label         string
	Value         string
	ReleaseReason string

	Outcome Outcome
	Result  *Result
	Digest  string // of the outcome
}

// A Journal describes a flow that has not ended.
type Journal struct {
	Started     time.Time
	Steps       []JournalStep
	Blocked     bool   // the same code would stop at the same place again
	StepInDoubt string // empty in a doubt about the whole flow
}

// A JournalStep is one step of a flow.
type JournalStep struct {
	Name   string
	Kind   string // "step", "transaction" or "read"
	Status string // "open", "success", "rejected", "spent" or "nothing_happened"
}

// GetParams are the arguments of [Client.Get].
type GetParams struct {
	Request any // if not nil, that of the claim; the role caller needs it to get the result
	Fields  map[string]string
	Wait    time.Duration // how long to wait while a caller runs the work, at most a minute
	Stale   bool          // accept a completed record from a node that may lag
}

// Get reads a record.
func (c *Client) Get(ctx context.Context, a Address, p GetParams) (Record, error) {
	if err := wire.CheckDuration("Wait", p.Wait); err != nil {
		return Record{}, invalid("options", err)
	}
	body := wire.Body{"wait_ms": p.Wait.Milliseconds(), "stale": p.Stale}
	if p.Request != nil {
		if err := setRequest(body, p.Request, p.Fields); err != nil {
			return Record{}, err
		}
	}
	reply, err := c.call(ctx, "get", a, body)
	if err != nil {
		return Record{}, err
	}
	return recordOf(c.address(a), reply), nil
}

// A Query selects records of a tenant, by default the client's, and of those below it. An empty Operation or State selects all.
type Query struct {
	Tenant    string
	Operation string
	State     State
}

// Records calls visit for each record that q selects. It stops at the first error, and returns it.
func (c *Client) Records(ctx context.Context, q Query, visit func(Record) error) error {
	err := c.wire().Records(ctx, cmp.Or(q.Tenant, c.wire().Tenant()), q.Operation, string(q.State), func(row *wire.Reply) error {
		return visit(recordOf(row.Address(), row))
	})
	return exported(wire.Address{}, err)
}

func recordOf(a wire.Address, r *wire.Reply) Record {
	return Record{
		Address: Address(a), State: State(r.State), Since: timeOf(r.SinceMS), Until: timeOf(r.UntilMS),
		Revisions: (*Revisions)(r.Revisions), Flow: journalOf(r.Flow), Imported: r.Imported,
		Token: r.Token, Attempt: r.Attempt, Marked: r.Marked, Checkpoint: r.LastCheckpoint(),
		Label: r.Label, Value: r.Value, ReleaseReason: r.ReleaseReason,
		Outcome: Outcome(r.Outcome), Result: resultOf(r), Digest: r.Digest,
	}
}

func journalOf(f *wire.Flow) *Journal {
	if f == nil {
		return nil
	}
	journal := &Journal{Started: timeOf(f.StartedMS), Blocked: f.Blocked, StepInDoubt: f.StepInDoubt}
	for _, step := range f.Steps {
		journal.Steps = append(journal.Steps, JournalStep(step))
	}
	return journal
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
