package ending

import "slices"

// Matches reports whether the application's predicate holds for err and for each step that is joined in it. A predicate that uses
// errors.Is is content with one branch, and one step says nothing about the others. A branch may also be an E.
func Matches[E *NothingHappened | *Rejection](err error, match func(error) bool) bool {
	if match == nil || !match(err) {
		return false
	}

	steps := branches(err)
	if !slices.ContainsFunc(steps, match) { // The predicate names the error that holds them, such as a list of invalid fields.
		return true
	}
	return !slices.ContainsFunc(steps, func(step error) bool { return Find[E](step) == nil && !Matches[E](step, match) })
}

// branches returns the parts of the first joined error that err is or wraps.
func branches(err error) []error {
	var parts []error
	switch err := err.(type) {
	case interface{ Unwrap() []error }:
		parts = err.Unwrap()
	case interface{ WrappedErrors() []error }: // Packages older than errors.Join have these two.
		parts = err.WrappedErrors()
	case interface{ Errors() []error }:
		parts = err.Errors()
	case interface{ Unwrap() error }:
		return branches(err.Unwrap())
	}
	return slices.DeleteFunc(slices.Clone(parts), func(part error) bool { return part == nil })
}
