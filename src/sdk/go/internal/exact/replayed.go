package exact

import "reflect"

// AsReplayed returns value with the JSON form in each of its interfaces, which is what a reader of its JSON finds there.
// It copies what it changes. Marshal must have accepted value.
func AsReplayed[T any](value T) T {
	replace(reflect.ValueOf(&value).Elem())
	return value
}

// replace changes v, but nothing that v refers to.
func replace(v reflect.Value) {
	t := v.Type()
	if v.IsZero() || !holdsInterface(t, map[reflect.Type]bool{}) {
		return
	}

	switch v.Kind() {
	case reflect.Interface:
		read := reflect.New(t)
		if data, err := Marshal(v.Interface()); err == nil && Unmarshal(data, read.Interface()) == nil {
			v.Set(read.Elem())
		}
	case reflect.Pointer:
		v.Set(replaced(v.Elem()).Addr())
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(t, 0, v.Len()), v))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			replace(v.Index(i))
		}
	case reflect.Map:
		entries := reflect.MakeMapWithSize(t, v.Len())
		for entry := v.MapRange(); entry.Next(); {
			entries.SetMapIndex(entry.Key(), replaced(entry.Value()))
		}
		v.Set(entries)
	case reflect.Struct:
		for _, field := range declaredFields(t) {
			// The fields of an unexported embedded struct can be set, although it cannot.
			if part := v.FieldByIndex(field.Index); part.CanSet() || field.Anonymous && part.Kind() == reflect.Struct {
				replace(part)
			}
		}
	}
}

func replaced(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	replace(copied)
	return copied
}

func holdsInterface(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || canMarshal(t) {
		return false
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return holdsInterface(t.Elem(), seen)
	case reflect.Struct:
		for _, field := range declaredFields(t) {
			if holdsInterface(field.Type, seen) {
				return true
			}
		}
	}
	return t.Kind() == reflect.Interface
}
