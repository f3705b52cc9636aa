package exact

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

type (
	seededCents int64
	seededInner struct {
		Note *string `json:"a/b~,omitempty"`
		Any  any
	}
	seededLine struct {
		*seededInner
		Cents   seededCents `json:"cents"`
		Parts   []any       `json:"parts,omitzero"`
		Secret  any         `json:"-"`
		Ignored int         `json:"-" hapax:"-"`
		_       int
	}
	seededLossy struct{ hidden int }
)

func seeded(r *rand.Rand, depth int) any {
	some := func() (items []any) {
		for range r.IntN(4) {
			items = append(items, seeded(r, depth-1))
		}
		return items
	}
	if depth == 0 || r.IntN(4) == 0 {
		leaves := []any{nil, nil, 0, 1.5, true, "", "null", "é<\n", "\xff", seededCents(5), []byte("a"), time.Unix(0, 0).UTC(), big.NewInt(7),
			*big.NewInt(7), json.RawMessage(" { } "), json.Number("1e3"), seededLossy{}, struct{}{}, []seededCents(nil), map[int]*int{1: nil}}
		return leaves[r.IntN(len(leaves))]
	}

	switch r.IntN(5) {
	case 0:
		return some()
	case 1:
		members := map[string]any{}
		for i, item := range some() {
			members[[]string{"a", "~/", "parts"}[i]] = item
		}
		return members
	case 2:
		return struct {
			Cents seededCents `json:",omitempty"`
			Any   any
		}{seededCents(r.IntN(2)), seeded(r, depth-1)}
	case 3:
		return seededLine{Cents: seededCents(r.IntN(2)), Parts: some(), Ignored: 1}
	}
	return []*seededLine{{seededInner: &seededInner{Any: seeded(r, depth-1)}, Secret: []any{nil, seededCents(1), "s"}[r.IntN(3)]}, nil}
}

// A change of any of these forms would make retries mismatch.
func TestSeededValuesKeepTheFormsThatRecordsHold(t *testing.T) {
	r, all := rand.New(rand.NewPCG(1, 1)), func(string) bool { return true }
	inParts := func(pointer string) bool { return strings.HasPrefix(pointer, "/parts") }
	var digests []string
	for range 4 {
		digest := sha256.New()
		for range 1000 {
			value := seeded(r, 3)
			data, err := Marshal(value)
			if err != nil {
				fmt.Fprintln(digest, "refused")
				continue
			}
			whole, _ := Describe(value, data, all, all)
			part, _ := Describe(value, data, inParts, func(pointer string) bool { return pointer == "" })
			unwritten, _ := FindUnwritten(value, all)
			fmt.Fprintf(digest, "%s %s %s %s %v\n", data, whole, part, unwritten, IsEmpty(value, data))
			fmt.Fprintln(digest, CheckRoundTrip[seededLine](data) == nil, Read(data, new(seededLine)) == nil, Unmarshal(append(data, '1'), new(any)))
		}
		digests = append(digests, fmt.Sprintf("%.6x", digest.Sum(nil)))
	}
	if want := []string{"2f0c13782b23", "0805ac2328dc", "1f57679297bc", "7d07705fb62b"}; !slices.Equal(digests, want) {
		t.Errorf("the digests are %q, not %q", digests, want)
	}
}
