package rows

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"hapax/internal/exact"
	"hapax/internal/lease"
	"hapax/internal/wire"
)

const (
	maxTries   = 8
	minBackoff = 10 * time.Millisecond
)

// The errors for a row that cannot be used.
var (
	ErrMismatch = errors.New("its row in hapax_steps is of another request with this key")
	ErrBroken   = errors.New("its row in hapax_steps has no outcome, since its work has committed by itself")
)

var (
	errUndo      = errors.New("the transaction must not commit")
	errRowExists = errors.New("the row is there")
)

// A Transaction is one attempt at a step.
type Transaction struct {
	Database *Database
	Grant    lease.Grant
	StepKey  string
	// Work returns its end, which is never nil, and the cause of any but a success.
	Work func(ctx context.Context, handle any) (*wire.End, error)
	// Classify returns the end of work that has failed with this error.
	Classify func(error) *wire.End
	// BeforeCommit may be nil. Its error ends the attempt, as a crash would.
	BeforeCommit func() error

	refusal          *wire.End // the next try commits it, without the work
	cause            error     // of the refusal
	hasWorked        bool
	mayHaveCommitted bool
}

// owner names the flow of a row, for Prune in every SDK.
type owner struct {
	Tenant    string `json:"tenant"`
	Operation string `json:"operation"`
	Key       []byte `json:"key"`
	Revision  *int64 `json:"revision,string"`
}

// Run returns the end of the step, and the cause of any but a success. The end is nil if the outcome is unknown, and with
// ErrMismatch or ErrBroken.
func (t *Transaction) Run(ctx context.Context) (end *wire.End, err error) {
	for try := range maxTries {
		var isFinal bool
		if end, isFinal, err = t.try(ctx); isFinal {
			return end, err
		}
		if !errors.Is(err, errUndo) {
			select {
			case <-time.After(rand.N(minBackoff << try)):
			case <-ctx.Done():
			}
		}
	}
	if t.mayHaveCommitted {
		return nil, err
	}
	return wire.NothingHappened("the transaction met other ones too often"), err
}

// HasWorked reports whether this attempt has called the work.
func (t *Transaction) HasWorked() bool { return t.hasWorked }

// try runs one transaction. There are no savepoints: after a duplicate or a refusal, another one reads or inserts the row.
func (t *Transaction) try(ctx context.Context) (end *wire.End, isFinal bool, err error) {
	db := t.Database
	var cause, crashed error
	isCommitting := false
	err = db.within(ctx, func(tx Tx) (err error) {
		if err := t.insert(ctx, tx); err != nil {
			return err
		}
		if end, cause = t.refusal, t.cause; end == nil {
			if end, cause = t.work(ctx, tx); end.Outcome != "success" {
				return errUndo
			}
		}
		if t.BeforeCommit != nil {
			crashed = t.BeforeCommit()
		}
		isCommitting = crashed == nil
		return crashed
	})

	fault := db.faultOf(err)
	if isCommitting && (fault == constraint || fault == duplicate) { // A deferred check has failed the work, and rolled it back.
		end, cause, err = t.Classify(err), err, errUndo
	}
	switch {
	case err == nil:
		return end, true, cause
	case crashed != nil:
		return nil, true, crashed
	case err == errRowExists:
		end, err = t.find(ctx)
		return end, end != nil || err != nil, cmp.Or(err, t.causeOf(end))
	case err == errUndo && db.faultOf(cause) == collision:
		return nil, false, cause
	case err == errUndo && end.Outcome == "rejected":
		t.refusal, t.cause = end, cause
		return nil, false, errUndo
	case err == errUndo:
		return t.unlessFound(ctx, end, cause)
	case fault == collision:
		return nil, false, err
	case isCommitting:
		t.mayHaveCommitted = true
		return nil, false, err
	case t.mayHaveCommitted:
		return nil, false, err
	case fault == noTable:
		return wire.NothingHappened(fmt.Sprintf("the table hapax_steps is missing: `hapax sql %s` prints it", db.dialect)), true, err
	}
	return t.unlessFound(ctx, wire.NothingHappened(fmt.Sprintf("its database returned %T", err)), err)
}

// causeOf returns the cause of this attempt's refusal, if the row has a refusal.
func (t *Transaction) causeOf(found *wire.End) error {
	if found == nil || found.Outcome == "success" {
		return nil
	}
	return t.cause
}

// insert takes the step's row (F5). It waits at most a lease for a frozen holder that has it.
func (t *Transaction) insert(ctx context.Context, tx Tx) (err error) {
	db, grant := t.Database, t.Grant.Reply
	if limit := sql().LimitWait[db.dialect]; limit != "" && (grant.Attempt > 1 || t.mayHaveCommitted) {
		ms, s := strconv.FormatInt(grant.LeaseMS, 10), strconv.FormatInt(max(grant.LeaseMS/1000, 1), 10)
		if _, err := tx.Exec(ctx, strings.NewReplacer("{ms}", ms, "{s}", s).Replace(limit)); err != nil {
			return err
		}
		defer func() {
			_, restoreErr := tx.Exec(ctx, sql().RestoreWait[db.dialect])
			err = cmp.Or(err, restoreErr)
		}()
	}

	var outcome *string
	if t.refusal != nil {
		outcome = new(asciiJSON(t.refusal))
	}
	address, keepMS := t.Grant.Address, grant.Flow.KeepRowsMS
	flow := asciiJSON(owner{address.Tenant, address.Operation, []byte(address.Key), t.Grant.Revision})
	_, err = tx.Exec(ctx, db.bound(sql().Insert), t.StepKey, grant.Flow.Fingerprint, outcome, flow, keepMS, time.Now().UnixMilli()+keepMS)
	switch {
	case err == nil:
		t.mayHaveCommitted = false // There is no other row.
	case db.faultOf(err) == duplicate:
		return errRowExists
	}
	return err
}

// work runs the work, and stores its success in the row.
func (t *Transaction) work(ctx context.Context, tx Tx) (*wire.End, error) {
	t.hasWorked = true
	end, cause := t.Work(ctx, tx.Handle())
	if end.Outcome == "" {
		return end, cause
	}

	// Every attempt must report the same bytes, so this one takes them from the row's text too.
	text, stored := asciiJSON(end), new(wire.End)
	err := json.Unmarshal([]byte(text), stored)
	switch {
	case err != nil || end.ResultOmitted != nil || stored.ResultEncoding == "" && len(stored.Result) > wire.MaxResult:
		return wire.NothingHappened("its result is too large, or has no stored form: return an id"), cause
	case end.Outcome != "success":
		return stored, cause
	}

	changed, err := tx.Exec(ctx, t.Database.bound(sql().Store), text, t.StepKey)
	if err != nil || changed != 1 {
		return wire.NothingHappened("its result was not stored: the work must not roll back, or go on after an error"), err
	}
	return stored, nil
}

// unlessFound ends an attempt that was rolled back. The work may have committed by itself, or another attempt may have since.
func (t *Transaction) unlessFound(ctx context.Context, end *wire.End, cause error) (_ *wire.End, isFinal bool, _ error) {
	if !t.hasWorked {
		return end, true, cause
	}
	// The work's deadline may be what has failed it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.Grant.Timeout)
	defer cancel()
	found, err := t.find(ctx)
	if found != nil || errors.Is(err, ErrMismatch) || errors.Is(err, ErrBroken) {
		return found, true, err
	}
	return end, true, cause
}

// find returns the outcome in the committed row, or nil if there is none.
func (t *Transaction) find(ctx context.Context) (end *wire.End, err error) {
	read := func(scan Scan) error {
		var fingerprint string
		var outcome *string
		switch err := scan(&fingerprint, &outcome); {
		case err != nil:
			return err
		case fingerprint != t.Grant.Reply.Flow.Fingerprint:
			return ErrMismatch
		case outcome == nil:
			return ErrBroken
		}
		return json.Unmarshal([]byte(*outcome), &end)
	}
	db := t.Database
	if err := db.within(ctx, func(tx Tx) error { return tx.Query(ctx, read, db.bound(sql().Read), t.StepKey) }); err != nil {
		return nil, err
	}
	return end, nil
}

// asciiJSON returns JSON that a column of any character set can hold.
func asciiJSON(value any) string {
	data, _ := exact.Compact(value) // The types of this package cannot fail.
	var text strings.Builder
	for _, r := range string(data) {
		if r < utf8.RuneSelf {
			text.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&text, `\u%04x`, unit)
		}
	}
	return text.String()
}
