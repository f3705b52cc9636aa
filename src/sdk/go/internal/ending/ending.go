// Package ending has the errors with which an application states how its work ended.
package ending

import "errors"

// NothingHappened states that the work certainly had no effect.
type NothingHappened struct{ Reason string }

func (e *NothingHappened) Error() string { return "nothing happened: " + e.Reason }

// Rejection is a final refusal.
type Rejection struct{ Result any }

func (e *Rejection) Error() string { return "the work refused the request" }

// Find returns the E that err is or wraps, or nil. Unlike errors.As, it does not look into a joined error: one step says nothing
// about the others, and a join does not even show those that succeeded.
func Find[E error](err error) (none E) {
	for ; err != nil; err = errors.Unwrap(err) {
		if found, ok := err.(E); ok {
			return found
		}
		if _, isJoined := partsOf(err); isJoined {
			break
		}
	}
	return none
}
