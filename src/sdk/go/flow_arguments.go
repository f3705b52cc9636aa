package hapax

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"hapax/internal/exact"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

const maxArguments = 128 << 10

// storedArguments has the form that all SDKs share. The members of Values are the parameters of a flow in Python.
type storedArguments struct {
	Values json.RawMessage `json:"values"`
	// Caller is a string or null if the flow has taken the key of a request, and absent otherwise.
	Caller json.RawMessage `json:"caller,omitempty"`
}

// storeArguments refuses arguments unless a worker would get the same request back.
func storeArguments[A any](e execution, arguments A) (*storedArguments, error) {
	const unfit = "the arguments cannot be stored for a worker"
	data, err := exact.Marshal(arguments)
	if err == nil {
		err = exact.CheckRoundTrip[A](data)
	}
	var restored A
	if err == nil {
		err = exact.Read(data, &restored)
	}
	switch {
	case err != nil:
		return nil, invalid(unfit, err)
	case !bytes.HasPrefix(data, []byte("{")):
		return nil, invalid(fmt.Sprintf("%s: %T is no JSON object, so put it into a struct", unfit, arguments), nil)
	case len(data) > maxArguments:
		return nil, invalid(fmt.Sprintf("%s: they have over %d KiB, so pass an id", unfit, maxArguments>>10), nil)
	}

	before, err := exact.Describe(arguments, data, e.claim.counts, e.claim.leadsToField)
	if err != nil {
		return nil, invalid(unfit, err)
	}
	after, err := exact.Describe(restored, data, e.claim.counts, e.claim.leadsToField)
	if err != nil || !bytes.Equal(before, after) {
		return nil, invalid(unfit+": JSON loses a field that is tagged `json:\"-\"`, or the type in an interface", err)
	}
	return &storedArguments{Values: data}, nil
}

// restoreArguments returns the arguments that the flow has stored, or else the given ones, which its first step will store.
func restoreArguments[A any](ctx context.Context, run *FlowRun, given *storedArguments) (arguments A, err error) {
	stored := given
	if given != nil && !run.held.Grant().Reply.Flow.HasArguments {
		run.unstored = given
	} else {
		reply, err := run.held.Step(lease.Progress{}, nil)
		if err != nil {
			return arguments, run.refused(err)
		}
		stored = new(storedArguments)
		if err := json.Unmarshal(reply.Arguments, stored); err != nil {
			return arguments, run.block(invalid("the stored arguments are not of an SDK", err))
		}
	}

	if err := exact.Read(stored.Values, &arguments); err != nil {
		return arguments, run.block(invalid(fmt.Sprintf("the stored arguments do not fit %v", reflect.TypeFor[A]()), err))
	}
	if stored.Caller != nil {
		_ = json.Unmarshal(stored.Caller, &run.caller) // Whatever is no string names no caller.
	} else if given == nil {
		return arguments, run.compare(ctx, arguments)
	}
	return arguments, nil
}

// compare repeats a worker's claim with the restored arguments, so that the node says whether they are still the same request.
func (r *FlowRun) compare(ctx context.Context, arguments any) error {
	const changed = "the stored arguments are another request now"
	claim := r.execution.claim
	claim.Request = arguments
	bodies, err := r.execution.client.claimBodies(r.execution.address.Operation, claim)
	if err != nil {
		return r.block(invalid(changed, err))
	}

	client := r.execution.client.wire()
	body := bodies[0].Add(wire.Body{"resumes": digits(r.resumes), "nonce": r.held.Grant().Nonce, "mark": false})
	switch _, err := client.Call(ctx, "claim", r.execution.address.Body(body), client.Timeout()); {
	case wire.Is(err, "mismatch"):
		return r.block(invalid(changed, nil))
	case err != nil:
		return r.halt(unfinished("its arguments could not be compared", err))
	}
	return nil
}
