package exact

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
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
	found.Types = map[string]string{}
	s := search{counts: counts, skips: reflect.Value.IsZero}
	s.onType = func(pointer string, v reflect.Value) {
		if counts(pointer) {
			found.Types[pointer] = v.Type().String()
		}
	}
	found.Tagged, err = s.run(request)
	return found, err
}

func marshalTagged(v reflect.Value) ([]byte, error) {
	switch {
	case v.CanInterface():
		return Marshal(v.Interface())
	case v.CanInt(), v.CanUint(), v.CanFloat(), v.Kind() == reflect.Bool, v.Kind() == reflect.String:
		return Marshal(fmt.Sprint(v))
	}
	return nil, fmt.Errorf("an unexported %v cannot be read: export it", v.Type())
}

// A search walks a value that Marshal has accepted, which therefore has no cycle.
type search struct {
	counts      func(pointer string) bool
	skips       func(tagged reflect.Value) bool
	onType      func(pointer string, v reflect.Value) // gets the named types that no other named type declares
	namesFields bool                                  // onType also gets the fields of structs without a name
	zeroFields  map[string]bool                       // if not nil, gets the pointers of zero fields that are always written

	tagged map[string]json.RawMessage
	depth  int
	err    error
}

// run returns the JSON of the fields that are tagged `json:"-"`.
func (s *search) run(request any) (map[string]json.RawMessage, error) {
	s.tagged = map[string]json.RawMessage{}
	s.visit("", reflect.ValueOf(&request).Elem())
	return s.tagged, s.err
}

func (s *search) noteType(pointer string, v reflect.Value) {
	if inner := reflect.Indirect(v); inner.IsValid() && isNamed(inner.Type()) {
		s.onType(pointer, inner)
	}
}

func (s *search) visitTagged(pointer, name string, v reflect.Value) {
	const remedy = "tag it `hapax:\"-\"` if it does not count, or choose the parts that do with Fields"
	if s.err != nil {
		return
	}
	if s.depth++; s.depth > taggedDepthMax {
		s.err = fmt.Errorf("the field %s leads to a cycle: %s", name, remedy)
	} else if s.tagged[pointer], s.err = marshalTagged(v); s.err != nil {
		s.err = fmt.Errorf("the field %s: %w; %s", name, s.err, remedy)
	} else {
		s.visit(pointer, v)
	}
	s.depth--
}

func (s *search) visit(pointer string, v reflect.Value) {
	if !v.IsValid() || !mayHide(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		s.noteType(pointer, v.Elem())
		s.visit(pointer, v.Elem())
	case reflect.Pointer:
		s.visit(pointer, v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			s.visit(pointer+"/"+strconv.Itoa(i), v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			s.visit(pointer+"/"+pointerEscapes.Replace(keyText(entry.Key())), entry.Value())
		}
	case reflect.Struct:
		s.visitFields(pointer, v)
	}
}

// A searchedField is a field with what its tags say.
type searchedField struct {
	reflect.StructField
	step                            string // what it adds to a pointer
	isTagged, mayBeOmitted, mayHide bool
}

var searchedFields byType[[]searchedField]

func fieldsToSearch(t reflect.Type) []searchedField {
	fields := make([]searchedField, t.NumField())
	for i := range fields {
		field := t.Field(i)
		tag := field.Tag.Get("json")
		fields[i] = searchedField{field, "", tag == "-", strings.Contains(tag, ",omit"), mayHide(field.Type)}
		if embeddedStruct(field) == nil || tagName(field) != "" {
			fields[i].step = "/" + pointerEscapes.Replace(cmp.Or(tagName(field), field.Name))
		}
	}
	return fields
}

func (s *search) visitFields(pointer string, v reflect.Value) {
	t := v.Type()
	notesTypes := s.namesFields && t.Name() == ""
	for i, field := range searchedFields.get(t, fieldsToSearch) {
		switch {
		case field.Name == "_":
		case field.isTagged:
			own := pointer + "/" + t.Name() + "." + field.Name
			if field.Tag.Get("hapax") != "-" && s.counts(own) && !s.skips(v.Field(i)) {
				s.visitTagged(own, t.String()+"."+field.Name, v.Field(i))
			}
		case field.mayHide || notesTypes || s.zeroFields != nil:
			own, isZero := pointer+field.step, v.Field(i).IsZero()
			isOmitted := field.mayBeOmitted && isZero
			if s.zeroFields != nil && isZero && !field.mayBeOmitted && own != pointer {
				s.zeroFields[own] = true
			}
			if notesTypes && field.Type.Kind() != reflect.Interface && !isOmitted {
				s.noteType(own, v.Field(i))
			}
			zeroFields := s.zeroFields
			if own == pointer && field.Type.Kind() == reflect.Pointer { // Its fields are absent while it is nil.
				s.zeroFields = nil
			}
			s.visit(own, v.Field(i))
			s.zeroFields = zeroFields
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
