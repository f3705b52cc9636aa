package hapax

import (
	"fmt"
	"strconv"

	"hapax/internal/wire"
)

// Revision makes the key name an entity that only moves forwards. The revision is from 0; one that the entity has passed gets
// [ErrSuperseded]. A key has revisions in all its claims, or in none.
func Revision(revision int64) Option { return func(o *options) { o.claim.Revision = &revision } }

// Expect runs the work only if the entity is at this revision, or has no current one. Otherwise the caller gets
// [ErrRevisionConflict]. It needs a higher [Revision].
func Expect(current int64) Option { return func(o *options) { o.claim.Expect = &current } }

// Revisions are the numbers of a record whose key names an entity.
type Revisions struct {
	Last    int64  // of the last grant; the record's state is that of this revision
	Current *int64 // the highest that has succeeded, or nil
	Floor   *int64 // the highest that gave way to another and may have happened, or nil
}

// Revision returns the revision of the claim. For a plain key, ok is false.
func (r *Run) Revision() (revision int64, ok bool) { return valueOf(r.grant().Revision) }

// Previous returns the highest revision that has succeeded. If none has, ok is false.
func (r *Run) Previous() (revision int64, ok bool) { return valueOf(r.grant().Reply.Previous) }

// setRevisions sends the numbers as strings, which no JSON parser rounds.
func setRevisions(body wire.Body, revision, expect *int64) error {
	if revision != nil {
		if *revision < 0 {
			return invalidRevision("revision", *revision, "must be from 0")
		}
		body["revision"] = strconv.FormatInt(*revision, 10)
	}
	if expect != nil {
		if *expect < 0 || revision == nil || *expect >= *revision {
			return invalidRevision("expect", *expect, "must be from 0, and needs a revision above it")
		}
		body["expect"] = strconv.FormatInt(*expect, 10)
	}
	return nil
}

func invalidRevision(name string, value int64, rule string) error {
	return &Error{Reply: "invalid", Detail: fmt.Sprintf("%s is %d, but %s", name, value, rule), Fields: []string{name}}
}

func isSameRevision(a, b *int64) bool {
	return a == b || a != nil && b != nil && *a == *b
}

func valueOf(revision *int64) (int64, bool) {
	if revision == nil {
		return 0, false
	}
	return *revision, true
}
