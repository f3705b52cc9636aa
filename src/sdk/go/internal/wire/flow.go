package wire

import (
	"encoding/json"
	"errors"
)

// Flow has the members of a grant to a flow or a one-step form, and those of its journal in a record.
type Flow struct {
	StartedMS int64 `json:"started_ms"`

	HasArguments bool   `json:"has_arguments"`
	Fingerprint  string `json:"fingerprint"`
	KeepRowsMS   int64  `json:"keep_rows_ms"`

	Form        string                                `json:"form"`
	Steps       []struct{ Name, Kind, Status string } `json:"steps"`
	Blocked     bool                                  `json:"blocked"`
	StepInDoubt string                                `json:"step_in_doubt"`
}

// Unfinished says why a flow stands still.
type Unfinished struct {
	Cause   string `json:"cause"`
	Blocked bool   `json:"blocked"`
	Step    string `json:"step"`
}

// IsUnfinished reports whether err, from the verb step, says that the node has ended the claim of a flow that cannot go on.
func IsUnfinished(err error) bool { return Is(err, "in_flight", "in_doubt") }

// An End is how a step has ended: the member "ended" of the verb step, and the outcome in the row of a transaction.
// Every SDK reads such a row.
type End struct {
	Outcome         string          `json:"outcome,omitempty"`
	Result          json.RawMessage `json:"result,omitempty"`
	ResultEncoding  string          `json:"result_encoding,omitempty"`
	ResultOmitted   Body            `json:"result_omitted,omitempty"`
	Metadata        json.RawMessage `json:"metadata,omitempty"`
	NothingHappened string          `json:"nothing_happened,omitempty"`
}

// NewEnd returns the end with an outcome. Its result is JSON or any bytes, and is omitted if it is too large.
func NewEnd(outcome string, data []byte, isJSON bool) *End {
	end := &End{Outcome: outcome, Result: data, Metadata: json.RawMessage("{}")}
	if len(data) > MaxResult {
		return end.WithoutResult()
	}
	if !isJSON {
		end.Result, _ = json.Marshal(Bytes(data)) // This type cannot fail.
		end.ResultEncoding, end.Metadata = "base64", json.RawMessage(`{"content_type":"application/octet-stream"}`)
	}
	return end
}

// NothingHappened returns the end of an attempt at a step that had no effect.
func NothingHappened(reason string) *End {
	if reason == "" {
		reason = "nothing happened"
	}
	return &End{NothingHappened: Clip(reason, MaxReason)}
}

// WithoutResult returns the end with only the length and the digest of its result.
func (e *End) WithoutResult() *End {
	return &End{Outcome: e.Outcome, Metadata: e.Metadata, ResultOmitted: Body{"length": len(e.Result), "sha256": Digest(e.Result)}}
}

// Members returns those of complete or resolve that store the outcome.
func (e *End) Members() Body {
	body := Body{"outcome": e.Outcome, "metadata": e.Metadata, "result_encoding": Optional(e.ResultEncoding)}
	if e.ResultOmitted != nil {
		return body.Add(Body{"result_omitted": e.ResultOmitted})
	}
	return body.Add(Body{"result": e.Result})
}

// Replayed returns the outcome as a node would replay it.
func (e *End) Replayed() (*Reply, error) {
	reply := &Reply{Outcome: e.Outcome, Result: e.Result, ResultEncoding: e.ResultEncoding}
	if e.Result != nil && e.ResultEncoding == "" {
		reply.ResultEncoding, reply.Metadata.ContentType = "json", "application/json"
		return reply, nil
	}
	return reply, errors.Join(json.Unmarshal(e.Metadata, &reply.Metadata), reply.unpack())
}
