package exact

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// CheckType returns an error if values of t evidently cannot be written as JSON and read back.
func CheckType(t reflect.Type) error {
	return checkType(t, map[reflect.Type]bool{})
}

func checkType(t reflect.Type, seen map[reflect.Type]bool) error {
	if seen[t] || canMarshal(t) && canUnmarshal(t) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Func, reflect.Chan, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Errorf("%v has no JSON form", t)
	case reflect.Interface:
		if t.NumMethod() > 0 {
			return fmt.Errorf("the interface %v cannot be read back from JSON", t)
		}
	case reflect.Map:
		key := reflect.Zero(t.Key())
		if key.Kind() != reflect.String && !key.CanInt() && !key.CanUint() && !has[encoding.TextUnmarshaler](t.Key()) {
			return fmt.Errorf("the keys of %v have no JSON form", t)
		}
		return checkType(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return checkType(t.Elem(), seen)
	case reflect.Struct:
		fields, err := fieldsOf(t)
		if err != nil {
			return err
		}
		for _, field := range fields {
			if err := checkType(field.Type, seen); err != nil {
				return fmt.Errorf("%s: %w", field.Name, err)
			}
		}
	}
	return nil
}

func has[Interface any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[Interface]())
}

var marshalers, unmarshalers byType[bool]

func canMarshal(t reflect.Type) bool {
	return marshalers.get(t, func(t reflect.Type) bool { return has[json.Marshaler](t) || has[encoding.TextMarshaler](t) })
}

func canUnmarshal(t reflect.Type) bool {
	return unmarshalers.get(t, func(t reflect.Type) bool { return has[json.Unmarshaler](t) || has[encoding.TextUnmarshaler](t) })
}

type flattened struct {
	fields []reflect.StructField
	err    error
}

var writtenFields byType[flattened]

// fieldsOf returns the fields that encoding/json writes of a struct, or an error if it skips one without being told to.
func fieldsOf(t reflect.Type) ([]reflect.StructField, error) {
	found := writtenFields.get(t, func(t reflect.Type) flattened {
		fields, err := flatten(t, nil, map[string]bool{}, map[reflect.Type]bool{t: true})
		return flattened{fields, err}
	})
	return found.fields, found.err
}

func flatten(t reflect.Type, index []int, names map[string]bool, embedded map[reflect.Type]bool) ([]reflect.StructField, error) {
	var fields []reflect.StructField
	for _, field := range declaredFields(t) {
		field.Index = slices.Concat(index, field.Index)
		inner := embeddedStruct(field)
		embedsStruct := inner != nil
		name := tagName(field)
		switch {
		case embedsStruct && name == "":
			if embedded[inner] {
				return nil, fmt.Errorf("%v is embedded twice, so JSON would lack its fields", inner)
			}
			embedded[inner] = true
			promoted, err := flatten(inner, field.Index, names, embedded)
			if err != nil {
				return nil, err
			}
			fields = append(fields, promoted...)
			continue
		case !embedsStruct && !field.IsExported():
			return nil, fmt.Errorf("JSON would lack the field %s of %v: export it, or write MarshalJSON and UnmarshalJSON", field.Name, t)
		case name == "":
			name = field.Name
		}
		if names[name] {
			return nil, fmt.Errorf("the field %s of %v shares the JSON name %q with another, so one is lost", field.Name, t, name)
		}
		names[name] = true
		fields = append(fields, field)
	}
	return fields, nil
}

// embeddedStruct returns the struct that field embeds, or nil.
func embeddedStruct(field reflect.StructField) reflect.Type {
	inner := field.Type
	if inner.Kind() == reflect.Pointer {
		inner = inner.Elem()
	}
	if !field.Anonymous || inner.Kind() != reflect.Struct {
		return nil
	}
	return inner
}

// tagName returns the JSON name in the tag of field, or "".
func tagName(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return name
}

// declaredFields returns the fields of a struct, except those that its author has excluded.
func declaredFields(t reflect.Type) []reflect.StructField {
	var fields []reflect.StructField
	for i := range t.NumField() {
		if field := t.Field(i); field.Name != "_" && field.Tag.Get("json") != "-" {
			fields = append(fields, field)
		}
	}
	return fields
}
