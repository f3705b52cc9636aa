package exact

import (
	"context"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
)

// unstableInNames matches what the name of a type has of its import path, of its place in a function, and of pointers.
var unstableInNames = regexp.MustCompile(`[\w.~%/-]*/|·\d+|\*`)

// Describe returns the names of a request's types and the values of its hidden fields, or nil if it is plain JSON data.
// counts says which pointers are compared, and leadsThere which ones hold such a part.
//
// The form is frozen: records keep its digest.
func Describe(request any, counts, leadsThere func(pointer string) bool) (description []byte, err error) {
	defer catch(&err)
	types := []string{}
	mayHaveTagged := false
	s := search{counts: counts, namesFields: true}
	s.onType = func(pointer string, v reflect.Value) {
		if !isNil(v) && (counts(pointer) || leadsThere(pointer)) {
			types = append(types, pointer+" "+unstableInNames.ReplaceAllString(v.Type().String(), ""))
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
	slices.Sort(types)
	return Compact(struct {
		Types  []string                   `json:"types"`
		Tagged map[string]json.RawMessage `json:"tagged"`
	}{types, tagged})
}

func isNil(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil()
}

// isMachinery reports whether v is a context or a lock, which differs between tries and is no part of what a caller asks for.
func isMachinery(v reflect.Value) bool {
	return v.Type() == reflect.TypeFor[context.Context]() || reflect.Indirect(v).Type().PkgPath() == "sync"
}
