package exact

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// taggedDepthMax bounds the nesting of fields that are tagged `json:"-"`, which often point back to their parent.
const taggedDepthMax = 16

// plainTypes stand for a JSON value, and say nothing about a request.
var plainTypes = []reflect.Type{reflect.TypeFor[json.Number](), reflect.TypeFor[json.RawMessage](), reflect.TypeFor[time.Time]()}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// Unwritten is what tells requests with the same JSON form apart, by JSON pointer. Its form is frozen: fingerprints contain it.
type Unwritten struct {
	Types  map[string]string          `json:"types"`  // of named types in interfaces, and of the request itself
	Tagged map[string]json.RawMessage `json:"tagged"` // of the fields that are tagged `json:"-"` and not zero
}

// FindUnwritten returns what Marshal has left out of a request, at the pointers that count.
func FindUnwritten(request any, counts func(pointer string) bool) (found Unwritten, err error) {
	defer catch(&err)
	found = Unwritten{Types: map[string]string{}, Tagged: map[string]json.RawMessage{}}
	s := search{counts: counts}
	s.onType = func(pointer string, t reflect.Type) { found.Types[pointer] = t.String() }

	depth := 0
	s.onTagged = func(pointer, name string, v reflect.Value) {
		if err != nil {
			return
		}
		if depth++; depth > taggedDepthMax {
			err = fmt.Errorf("the field %s leads to a cycle: tag it `hapax:\"-\"` if it does not count", name)
		} else if found.Tagged[pointer], err = marshalTagged(v); err != nil {
			err = fmt.Errorf("the field %s: %w", name, err)
		} else {
			s.visit(pointer, v)
		}
		depth--
	}
	s.visit("", reflect.ValueOf(&request).Elem())
	return found, err
}

// NameUnwritten calls report for each part that Marshal has left out inside a request, at the pointers that count.
func NameUnwritten(request any, counts func(pointer string) bool, report func(part string)) {
	s := search{counts: counts}
	s.onType = func(_ string, t reflect.Type) { report(fmt.Sprintf("the type %v in an interface", t)) }
	s.onTagged = func(_, name string, _ reflect.Value) { report("the field " + name) }
	s.visit("", reflect.ValueOf(request))
}

func marshalTagged(v reflect.Value) ([]byte, error) {
	switch {
	case v.CanInterface():
		return Marshal(v.Interface())
	case v.CanInt(), v.CanUint(), v.CanFloat(), v.Kind() == reflect.Bool, v.Kind() == reflect.String:
		return Marshal(fmt.Sprint(v))
	}
	return nil, fmt.Errorf("an unexported %v cannot be read: export it, or tag it `hapax:\"-\"` if it does not count", v.Type())
}

// A search walks a value that Marshal has accepted, which therefore has no cycle.
type search struct {
	counts   func(pointer string) bool
	onType   func(pointer string, t reflect.Type)
	onTagged func(pointer, name string, v reflect.Value)
}

func (s *search) visit(pointer string, v reflect.Value) {
	if !v.IsValid() || !mayHide(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if inner := reflect.Indirect(v.Elem()); inner.IsValid() && isNamed(inner.Type()) && s.counts(pointer) {
			s.onType(pointer, inner.Type())
		}
		s.visit(pointer, v.Elem())
	case reflect.Pointer:
		s.visit(pointer, v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			s.visit(fmt.Sprintf("%s/%d", pointer, i), v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			s.visit(pointer+"/"+pointerEscapes.Replace(keyText(entry.Key())), entry.Value())
		}
	case reflect.Struct:
		s.visitFields(pointer, v)
	}
}

func (s *search) visitFields(pointer string, v reflect.Value) {
	t := v.Type()
	for i := range t.NumField() {
		switch field := t.Field(i); {
		case field.Name == "_":
		case field.Tag.Get("json") == "-":
			own := pointer + "/" + t.Name() + "." + field.Name
			if field.Tag.Get("hapax") != "-" && !v.Field(i).IsZero() && s.counts(own) {
				s.onTagged(own, t.String()+"."+field.Name, v.Field(i))
			}
		case embeddedStruct(field) != nil && tagName(field) == "":
			s.visit(pointer, v.Field(i))
		default:
			s.visit(pointer+"/"+pointerEscapes.Replace(cmp.Or(tagName(field), field.Name)), v.Field(i))
		}
	}
}

// mayHide reports whether a value of t can have unwritten parts. A type's own method decides what counts.
func mayHide(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Interface, reflect.Pointer:
		return true
	case reflect.Slice, reflect.Array, reflect.Map:
		return !canMarshal(t) && t.Elem().Kind() != reflect.Uint8
	}
	return t.Kind() == reflect.Struct && !canMarshal(t)
}

// isNamed reports whether a program has declared t, or the type of its elements.
func isNamed(t reflect.Type) bool {
	if t.Name() == "" && slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, t.Kind()) {
		return isNamed(t.Elem())
	}
	return t.PkgPath() != "" && !slices.Contains(plainTypes, t)
}

// keyText returns the name that encoding/json gives the key of a map.
func keyText(key reflect.Value) string {
	if key.Kind() == reflect.String {
		return key.String()
	}
	one := reflect.MakeMap(reflect.MapOf(key.Type(), reflect.TypeFor[bool]()))
	one.SetMapIndex(key, reflect.ValueOf(true))
	data, _ := Compact(one.Interface()) // Marshal has accepted this key.
	return strings.TrimSuffix(strings.TrimPrefix(string(data), `{"`), `":true}`)
}
