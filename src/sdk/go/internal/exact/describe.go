package exact

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strconv"
)

// unstableInNames matches what the name of a type has of its import path, of its place in a function, and of pointers.
var unstableInNames = regexp.MustCompile(`[\w.~%/-]*/|·\d+|\*`)

var stableNames byType[string]

func stableName(t reflect.Type) string {
	return unstableInNames.ReplaceAllString(t.String(), "")
}

// Describe returns the names of a request's types and the values of its hidden fields, or nil if it is plain JSON data.
// data is its JSON. counts says which pointers are compared, and leadsThere which ones hold such a part.
//
// The form is frozen: records keep its digest.
func Describe(request any, data []byte, counts, leadsThere func(pointer string) bool) (description []byte, err error) {
	defer catch(&err)
	types := []string{}
	mayHaveTagged := false
	s := search{counts: counts, namesFields: true}
	mayHaveNull := bytes.Contains(data, []byte("null"))
	if mayHaveNull {
		s.zeroFields = map[string]bool{}
	}
	s.onType = func(pointer string, v reflect.Value) {
		if !isNil(v) && (counts(pointer) || leadsThere(pointer)) {
			types = append(types, pointer+" "+stableNames.get(v.Type(), stableName))
		}
	}
	s.skips = func(v reflect.Value) bool {
		mayHaveTagged = true // A record without a description would match any later value of this field.
		return v.IsZero() || isMachinery(v)
	}

	tagged, err := s.run(request)
	if err != nil || len(types) == 0 && !mayHaveTagged {
		return nil, err
	}
	var document any
	if mayHaveNull {
		if err := Unmarshal(data, &document); err != nil {
			return nil, err
		}
		// A node takes a null for an absent member, unless the description has it.
		visitNulls("", document, func(pointer string) {
			if !s.zeroFields[pointer] && counts(pointer) {
				types = append(types, pointer+" null")
			}
		})
	}
	slices.Sort(types)
	return Compact(struct {
		Types  []string                   `json:"types"`
		Tagged map[string]json.RawMessage `json:"tagged"`
	}{types, tagged})
}

func visitNulls(pointer string, value any, visit func(pointer string)) {
	switch value := value.(type) {
	case nil:
		visit(pointer)
	case []any:
		for i, item := range value {
			visitNulls(pointer+"/"+strconv.Itoa(i), item, visit)
		}
	case map[string]any:
		for name, item := range value {
			visitNulls(pointer+"/"+pointerEscapes.Replace(name), item, visit)
		}
	}
}

func isNil(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil()
}

// isMachinery reports whether v is a context or a lock, which differs between tries and is no part of what a caller asks for.
func isMachinery(v reflect.Value) bool {
	return v.Type() == reflect.TypeFor[context.Context]() || reflect.Indirect(v).Type().PkgPath() == "sync"
}
