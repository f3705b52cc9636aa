package exact

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Read is Unmarshal for what an earlier version of the program may have stored. It fails where encoding/json would invent a zero:
// for a number or a boolean that is not stored, and for any field without a member if a member of that struct has no field.
func Read(data []byte, target any) (err error) {
	defer catch(&err)
	var stored any
	if err := Unmarshal(data, &stored); err != nil {
		return err
	}
	if t := reflect.TypeOf(target); t != nil && t.Kind() == reflect.Pointer {
		if err := checkFits(stored, t.Elem()); err != nil {
			return err
		}
	}
	return Unmarshal(data, target)
}

func checkFits(stored any, t reflect.Type) error {
	if stored == nil {
		if holdsNumber(rewritten(nil, t)) {
			return fmt.Errorf("null is stored for %v, which cannot be absent", t)
		}
		return nil
	}
	if canUnmarshal(t) { // It may know its older forms.
		return nil
	}

	items, _ := stored.([]any)
	members, isObject := stored.(map[string]any)
	switch t.Kind() {
	case reflect.Pointer:
		return checkFits(stored, t.Elem())
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Array && len(items) < t.Len() {
			items = append(items, nil)
		}
		for _, item := range items {
			if err := checkFits(item, t.Elem()); err != nil {
				return err
			}
		}
	case reflect.Map:
		for _, member := range members {
			if err := checkFits(member, t.Elem()); err != nil {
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

// A readableStruct has the fields that encoding/json reads, and the result of checkHidden.
type readableStruct struct {
	fields map[string]reflect.Type
	hidden error
}

var readableStructs byType[readableStruct]

func checkMembers(members map[string]any, t reflect.Type) error {
	readable := readableStructs.get(t, func(t reflect.Type) readableStruct {
		fields := map[string]reflect.Type{}
		addReadable(fields, t, map[reflect.Type]bool{})
		return readableStruct{fields, checkHidden(t)}
	})
	fields := readable.fields

	// The type's own MarshalJSON may add members that need no field, such as a total. Its tags may leave out zeros.
	written := sync.OnceValue(func() map[string]any {
		object, _ := rewritten(members, t).(map[string]any)
		return object
	})

	var lost string
	filled := map[string]bool{}
	for member, value := range members {
		name, found := fieldFor(member, fields)
		if !found {
			if _, isDerived := written()[member]; !isDerived {
				lost = max(lost, member)
			}
			continue
		}
		filled[name] = true
		if value == nil && written()[name] == nil {
			continue
		}
		if err := checkFits(value, fields[name]); err != nil {
			return err
		}
	}

	for name := range fields {
		switch {
		case filled[name]:
		case lost != "":
			return fmt.Errorf("%v has no field for the stored member %q, and nothing is stored for %q", t, lost, name)
		case holdsNumber(written()[name]):
			return fmt.Errorf("nothing is stored for %q of %v: make an added field a pointer, or tag it omitempty", name, t)
		}
	}
	return readable.hidden
}

// checkHidden returns an error for an exported number or boolean of a struct that is never stored.
func checkHidden(t reflect.Type) error {
	for _, field := range reflect.VisibleFields(t) {
		if !field.IsExported() || field.Tag.Get("json") != "-" || field.Tag.Get("hapax") == "-" {
			continue
		}
		if zero := reflect.Zero(field.Type); zero.CanInt() || zero.CanUint() || zero.CanFloat() || zero.Kind() == reflect.Bool {
			return fmt.Errorf("the field %s of %v is not stored: tag it `hapax:\"-\"` if a retry may get zero", field.Name, t)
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

// rewritten returns the JSON value of a t that is read from stored, or nil.
func rewritten(stored any, t reflect.Type) (written any) {
	defer catch(new(error)) // A type's own method may not expect its zero value.
	value := reflect.New(t).Interface()
	data, err := Compact(stored)
	if err != nil || Unmarshal(data, value) != nil {
		return nil
	}
	again, err := Compact(value)
	if err != nil || Unmarshal(again, &written) != nil {
		return nil
	}
	return written
}

// holdsNumber reports whether a JSON value is or has a number or a boolean. Decimals and the option "string" write them as text.
func holdsNumber(value any) bool {
	switch value := value.(type) {
	case json.Number, bool:
		return true
	case string:
		_, err := strconv.ParseFloat(value, 64)
		return err == nil || value == "false"
	case []any:
		return slices.ContainsFunc(value, holdsNumber)
	case map[string]any:
		for _, member := range value {
			if holdsNumber(member) {
				return true
			}
		}
	}
	return false
}
