package exact

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// Read is Unmarshal for what an earlier version of the program may have stored. It fails if a stored member has no field while
// a field of the same struct has no member: encoding/json would turn such a rename into a zero value.
func Read(data []byte, target any) (err error) {
	defer catch(&err)
	var stored any
	if err := Unmarshal(data, &stored); err != nil {
		return err
	}
	if target != nil {
		if err := checkRenames(stored, reflect.TypeOf(target)); err != nil {
			return err
		}
	}
	return Unmarshal(data, target)
}

func checkRenames(stored any, t reflect.Type) error {
	if has[json.Unmarshaler](t) || has[encoding.TextUnmarshaler](t) { // It may know its older forms.
		return nil
	}

	items, _ := stored.([]any)
	members, isObject := stored.(map[string]any)
	switch t.Kind() {
	case reflect.Pointer:
		return checkRenames(stored, t.Elem())
	case reflect.Slice, reflect.Array:
		for _, item := range items {
			if err := checkRenames(item, t.Elem()); err != nil {
				return err
			}
		}
	case reflect.Map:
		for _, member := range members {
			if err := checkRenames(member, t.Elem()); err != nil {
				return err
			}
		}
	case reflect.Struct:
		if isObject {
			return checkMembers(members, t)
		}
	}
	return nil
}

func checkMembers(members map[string]any, t reflect.Type) error {
	fields := map[string]reflect.Type{}
	addReadable(fields, t, map[reflect.Type]bool{})

	var lost string
	filled := map[string]bool{}
	derived := derivedMembers(members, t)
	for member, value := range members {
		name, found := fieldFor(member, fields)
		if !found {
			if _, isDerived := derived[member]; !isDerived {
				lost = max(lost, member)
			}
			continue
		}
		filled[name] = true
		if err := checkRenames(value, fields[name]); err != nil {
			return err
		}
	}

	for name := range fields {
		if lost != "" && !filled[name] {
			return fmt.Errorf("%v has no field for the stored member %q, and nothing is stored for %q", t, lost, name)
		}
	}
	return nil
}

// addReadable adds the fields that encoding/json reads, by their JSON names. An outer field hides an embedded one.
func addReadable(fields map[string]reflect.Type, t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	for _, field := range declaredFields(t) {
		name := tagName(field)
		switch inner := embeddedStruct(field); {
		case inner != nil && name == "":
			promoted := map[string]reflect.Type{}
			addReadable(promoted, inner, seen)
			for name, fieldType := range promoted {
				if fields[name] == nil {
					fields[name] = fieldType
				}
			}
		case inner != nil || field.IsExported():
			fields[cmp.Or(name, field.Name)] = field.Type
		}
	}
}

// fieldFor ignores letter case if no name is the same, as encoding/json does.
func fieldFor(member string, fields map[string]reflect.Type) (name string, found bool) {
	if fields[member] != nil {
		return member, true
	}
	for name := range fields {
		if strings.EqualFold(name, member) {
			return name, true
		}
	}
	return "", false
}

// derivedMembers returns what t's own MarshalJSON writes of these members. It may add some that need no field, such as a total.
func derivedMembers(members map[string]any, t reflect.Type) (written map[string]any) {
	if !has[json.Marshaler](t) {
		return nil
	}
	value := reflect.New(t).Interface()
	stored, err := Compact(members)
	if err != nil || Unmarshal(stored, value) != nil {
		return nil
	}
	again, err := Compact(value)
	if err != nil || Unmarshal(again, &written) != nil {
		return nil
	}
	return written
}
