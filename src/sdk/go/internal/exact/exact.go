// Package exact is encoding/json without its silent losses: what it cannot represent is an error.
package exact

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
)

// Compact is json.Marshal without the escapes for HTML, which would inflate a result. It checks nothing.
func Compact(value any) ([]byte, error) {
	var buf bytes.Buffer
	encoder := json.NewEncoder(&buf)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n")), err
}

// Marshal returns the JSON form of value, or an error if that form would lack a part of it.
func Marshal(value any) (data []byte, err error) {
	defer catch(&err)
	if value == nil {
		return []byte("null"), nil
	}
	// Only through a pointer does encoding/json find the methods of types such as big.Int.
	pointer := reflect.New(reflect.TypeOf(value))
	pointer.Elem().Set(reflect.ValueOf(value))
	if data, err = Compact(pointer.Interface()); err != nil { // It finds cycles, which checkValue would not.
		return nil, err
	}
	if !utf8.Valid(data) {
		return nil, errNotUTF8
	}
	if err := checkValue(pointer.Elem()); err != nil {
		return nil, err
	}
	return data, nil
}

// Unmarshal is json.Unmarshal, except that a number in an interface becomes a json.Number and so keeps all its digits.
func Unmarshal(data []byte, target any) (err error) {
	defer catch(&err)
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	err = decoder.Decode(target)
	if isWhole := err == nil && decoder.InputOffset() == int64(len(data)); !isWhole && !json.Valid(data) {
		return errors.New("it is not JSON")
	}
	return err
}

// CheckRoundTrip returns an error unless a T that is read from data has that JSON form again.
func CheckRoundTrip[T any](data []byte) (err error) {
	defer catch(&err)
	var value T
	if err := Unmarshal(data, &value); err != nil {
		return err
	}
	again, err := Compact(&value)
	if err != nil || bytes.Equal(data, again) {
		return err
	}
	var before, after any // The members may only have changed their order.
	if Unmarshal(data, &before) != nil || Unmarshal(again, &after) != nil || !reflect.DeepEqual(before, after) {
		return fmt.Errorf("%T changes when it is read back from JSON", value)
	}
	return nil
}

// IsLazy reports whether Marshal failed at a function or a channel, which stands for work that is still to be done.
func IsLazy(err error) bool {
	var unsupported *json.UnsupportedTypeError
	return errors.As(err, &unsupported) && (unsupported.Type.Kind() == reflect.Func || unsupported.Type.Kind() == reflect.Chan)
}

func catch(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("panic in a conversion to or from JSON: %v", p)
	}
}
