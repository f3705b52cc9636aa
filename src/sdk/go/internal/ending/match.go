package ending

import (
	"errors"
	"slices"
)

// Matches reports whether the application's predicate holds for err itself, and not just for one of the steps that it joins.
// The predicate may name an error that has parts, such as a list of invalid fields.
func Matches(err error, match func(error) bool) bool {
	return match != nil && match(err) && !slices.ContainsFunc(steps(err), match)
}

// steps returns the parts of the first joined error that err is or wraps.
func steps(err error) []error {
	for ; err != nil; err = errors.Unwrap(err) {
		if parts, isJoined := partsOf(err); isJoined {
			return slices.DeleteFunc(slices.Clone(parts), func(part error) bool { return part == nil })
		}
	}
	return nil
}

func partsOf(err error) (parts []error, isJoined bool) {
	switch err := err.(type) {
	case interface{ Unwrap() []error }:
		return err.Unwrap(), true
	case interface{ WrappedErrors() []error }: // Packages older than errors.Join have these two.
		return err.WrappedErrors(), true
	case interface{ Errors() []error }:
		return err.Errors(), true
	}
	return nil, false
}
