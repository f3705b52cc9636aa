package hapax

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hapax/internal/exact"
	"hapax/internal/wire"
)

// An Outcome is how completed work ended.
type Outcome string

// The outcomes of a record.
const (
	OutcomeSuccess  Outcome = "success"
	OutcomeRejected Outcome = "rejected"
	OutcomeError    Outcome = "error"
)

// A Result is the stored form of what work returned: a []byte as it is, and any other value as JSON.
type Result struct {
	Data []byte
	JSON bool
}

// Decode reads the result into the value that target points to. A number in an interface becomes a json.Number.
// A nil result, which was not stored, gives an error. So does a number or a boolean that is not stored, unless it is a pointer or
// has omitempty, and a struct that lacks a stored member and has a field that is not stored.
func (r *Result) Decode(target any) error {
	if r == nil {
		return errors.New("the result was not stored")
	}
	switch target := target.(type) {
	case *struct{}:
		return nil
	case *[]byte:
		*target = bytes.Clone(r.Data)
		return nil
	case *any:
		if !r.JSON {
			*target = bytes.Clone(r.Data)
			return nil
		}
	}
	if err := exact.Read(r.Data, target); err != nil {
		return fmt.Errorf("the stored result cannot be read into %T: %w", target, err)
	}
	return nil
}

func resultOf(reply *wire.Reply) *Result {
	if reply.ResultEncoding == "" {
		return nil
	}
	return &Result{Data: reply.Result, JSON: strings.Contains(reply.Metadata.ContentType, "json")}
}

// encode returns the stored form of value, or an error if a retry would not get the same T from it.
func encode[T any](value T) (*Result, error) {
	if data, ok := any(value).([]byte); ok {
		return &Result{Data: data}, nil
	}
	data, err := exact.Marshal(value)
	if err == nil {
		err = exact.CheckRoundTrip[T](data)
	}
	if err != nil {
		return nil, err
	}
	return &Result{Data: data, JSON: true}, nil
}

// A completion is an outcome that has happened, and so must be stored even if its result cannot be.
type completion struct {
	outcome Outcome
	result  *Result
	err     error // why result is nil
}

func newCompletion[T any](outcome Outcome, value T) completion {
	result, err := encode(value)
	return completion{outcome, result, err}
}

// body returns the members for complete or resolve.
func (c completion) body(ctx context.Context, client *Client, address wire.Address, retention time.Duration) wire.Body {
	body := wire.Body{"outcome": c.outcome, "retention_ms": wire.Optional(retention.Milliseconds())}
	if c.err != nil {
		client.wire().Log(address).ErrorContext(ctx, "hapax: the result is not stored, and retries get none", "error", c.err)
		body.OmitResult()
	} else {
		body.SetResult(bytes.Clone(c.result.Data), c.result.JSON) // The body may outlive the call, and the caller owns Data.
	}
	return body
}
