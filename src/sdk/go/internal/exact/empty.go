package exact

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
)

// IsEmpty reports whether a request with the JSON form data is what a failed lookup leaves: nil, an empty text or collection, or
// an object whose members are all null. Raw JSON and a struct without written fields are deliberate, and a hidden field counts.
func IsEmpty(request any, data []byte) bool {
	if raw, ok := request.(json.RawMessage); ok {
		return len(raw) == 0
	}
	return isEmptyJSON(data) && !isMoreThanJSON(request)
}

func isMoreThanJSON(request any) bool {
	if v := reflect.Indirect(reflect.ValueOf(request)); v.Kind() == reflect.Struct && !canMarshal(v.Type()) {
		if fields, _ := fieldsOf(v.Type()); len(fields) == 0 {
			return true
		}
	}
	unwritten, err := FindUnwritten(request, func(string) bool { return true })
	return err == nil && len(unwritten.Tagged) > 0
}

func isEmptyJSON(data []byte) bool {
	if len(data) > len("{}") && !bytes.Contains(data, []byte("null")) {
		return false
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(data, &members) != nil {
		return string(data) == `""` || string(data) == "[]"
	}
	for _, member := range members {
		if string(member) != "null" {
			return false
		}
	}
	return true
}

// MayHave reports whether the JSON form of a t can have a part at this path.
func MayHave(t reflect.Type, path []string) bool {
	switch {
	case len(path) == 0, t.Kind() == reflect.Interface, canMarshal(t):
		return true
	case t.Kind() == reflect.Pointer:
		return MayHave(t.Elem(), path)
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array, t.Kind() == reflect.Map:
		return MayHave(t.Elem(), path[1:])
	case t.Kind() != reflect.Struct:
		return false
	}

	fields, err := fieldsOf(t)
	return err != nil || slices.ContainsFunc(fields, func(field reflect.StructField) bool {
		return cmp.Or(tagName(field), field.Name) == path[0] && MayHave(field.Type, path[1:])
	})
}
