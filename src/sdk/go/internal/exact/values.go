package exact

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
)

var errNotUTF8 = errors.New("a string is not valid UTF-8: use []byte")

// checkValue visits what encoding/json has written of v, and returns an error for what it has dropped or replaced.
func checkValue(v reflect.Value) error {
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return nil
		}
		return checkValue(v.Elem())
	}
	if marshal := marshalerOf(v); marshal != nil {
		return checkMarshaler(v, marshal)
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return errNotUTF8
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return nil
		}
		for i := range v.Len() {
			if err := checkValue(v.Index(i)); err != nil {
				return err
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			if err := errors.Join(checkValue(entry.Key()), checkValue(entry.Value())); err != nil {
				return err
			}
		}
	case reflect.Struct:
		return checkStruct(v)
	}
	return nil
}

func checkStruct(v reflect.Value) error {
	if t := v.Type(); !v.CanAddr() && canMarshal(t) {
		return fmt.Errorf("encoding/json ignores the methods of %v in a map or an interface: use a pointer", t)
	}
	fields, err := fieldsOf(v.Type())
	if err != nil {
		return err
	}
	for _, field := range fields {
		value, err := v.FieldByIndexErr(field.Index)
		if err != nil {
			continue // It is part of an embedded pointer that is nil.
		}
		if err := checkValue(value); err != nil {
			return fmt.Errorf("%s: %w", field.Name, err)
		}
	}
	return nil
}

// marshalerOf returns the method with which encoding/json writes v, or nil.
func marshalerOf(v reflect.Value) func() ([]byte, error) {
	if !canMarshal(v.Type()) {
		return nil
	}
	if v.CanAddr() {
		v = v.Addr()
	}
	if !v.CanInterface() {
		return nil
	}
	switch m := v.Interface().(type) {
	case json.Marshaler:
		return m.MarshalJSON
	case encoding.TextMarshaler:
		return m.MarshalText
	}
	return nil
}

// checkMarshaler trusts a type's own method, but not an inherited one: struct{ time.Time; Amount int } loses its amount.
func checkMarshaler(v reflect.Value, marshal func() ([]byte, error)) error {
	whole, err := marshal()
	if err != nil {
		return err
	}
	if !utf8.Valid(whole) {
		return errNotUTF8
	}
	return checkEmbedded(v, whole)
}

// checkEmbedded returns an error if whole, the form of v, is that of an embedded field which has other fields beside it.
func checkEmbedded(v reflect.Value, whole []byte) error {
	if v.Kind() != reflect.Struct {
		return nil
	}
	fields := declaredFields(v.Type())
	for _, field := range fields {
		embedded := v.FieldByIndex(field.Index)
		for field.Anonymous && (embedded.Kind() == reflect.Pointer || embedded.Kind() == reflect.Interface) {
			embedded = embedded.Elem()
		}
		if !field.Anonymous || !embedded.IsValid() || !canMarshal(embedded.Type()) {
			continue
		}
		// reflect cannot call the method of an unexported field, which therefore counts as inherited.
		if marshal := marshalerOf(embedded); marshal != nil {
			if part, err := marshal(); err != nil || !bytes.Equal(part, whole) {
				continue
			}
		}
		if len(fields) > 1 {
			return fmt.Errorf("JSON would have only the embedded %s of %v: give that field a name", field.Name, v.Type())
		}
		return checkEmbedded(embedded, whole)
	}
	return nil
}
