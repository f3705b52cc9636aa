package hapax_test

// The parts of cases.json that are about revisions.

import (
	"context"
	"encoding/json"
	"maps"
	"strconv"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

const noRevision = "none"

func digits(revision *int64) string {
	if revision == nil {
		return noRevision
	}
	return strconv.FormatInt(*revision, 10)
}

func optional(revision int64, ok bool) *int64 {
	if !ok {
		return nil
	}
	return &revision
}

func revisionsOf(r hapax.Record) map[string]string {
	if r.Revisions == nil {
		return nil
	}
	all := map[string]string{
		"last": digits(&r.Revisions.Last), "current": digits(r.Revisions.Current), "floor": digits(r.Revisions.Floor),
	}
	maps.DeleteFunc(all, func(_, value string) bool { return value == noRevision })
	return all
}

func (p *player) revisionOptions(m members) (opts []hapax.Option) {
	if m.Revision != nil {
		opts = append(opts, hapax.Revision(*m.Revision))
	}
	if m.Expect != nil {
		opts = append(opts, hapax.Expect(*m.Expect))
	}
	if m.Recover {
		opts = append(opts, hapax.Recover(0, p.lookUp))
	}
	return opts
}

func (p *player) lookUp(_ context.Context, d hapax.Doubt) (*any, error) {
	if d.Key != p.key {
		return nil, nil
	}
	if d.Revision == nil {
		return nil, hapax.NothingHappened("not found")
	}
	return pointer("found " + digits(d.Revision)), nil
}

func (p *player) listed() (revisions map[string]string) {
	testkit.Is(p.t, p.client(members{}).Records(bg, hapax.Query{Operation: operation}, func(r hapax.Record) error {
		if r.Key == p.key {
			revisions = revisionsOf(r)
		}
		return nil
	}), nil)
	return revisions
}

func checkRevisionError(t *testing.T, s step, err error) {
	t.Helper()
	check := func(got *int64, member json.RawMessage) {
		want := noRevision // It stays for null.
		testkit.Is(t, json.Unmarshal(member, &want), nil)
		testkit.Equal(t, digits(got), want)
	}
	if s.Error == "BadValue" {
		testkit.Equal(t, asError(t, err).Reply, "invalid")
	}
	if s.Current != nil {
		check(asError(t, err).Current, s.Current)
	}
	if s.Revision != nil {
		check(asError(t, err).Revision, s.Revision)
	}
}

func TestANestedCallNamesTheRevisionThatRuns(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	inner := func(context.Context, *hapax.Run) (int, error) { return 8, nil }
	outer := func(ctx context.Context, _ *hapax.Run) (string, error) {
		_, err := hapax.Execute(ctx, c, operation, "k", 1, inner, hapax.Revision(8))
		testkit.Is(t, err, hapax.ErrInFlight)
		return digits(asError(t, err).Revision), nil
	}
	done, err := hapax.Execute(bg, c, operation, "k", 1, outer, hapax.Revision(7))
	testkit.Is(t, err, nil)
	testkit.Equal(t, done.Value, "7")
}
