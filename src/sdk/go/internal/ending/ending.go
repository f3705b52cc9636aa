// Package ending has the errors with which an application states how its work ended.
package ending

// NothingHappened states that the work certainly had no effect.
type NothingHappened struct{ Reason string }

func (e *NothingHappened) Error() string { return "nothing happened: " + e.Reason }

// Rejection is a final refusal.
type Rejection struct{ Result any }

func (e *Rejection) Error() string { return "the work refused the request" }

// Find returns the E that err is or wraps, or nil. Unlike errors.As, it needs one in every branch of a joined error:
// that nothing happened in one step says nothing about the others.
func Find[E *NothingHappened | *Rejection](err error) E {
	switch err := any(err).(type) {
	case E:
		return err
	case interface{ Unwrap() error }:
		return Find[E](err.Unwrap())
	case interface{ Unwrap() []error }:
		var found E
		for _, branch := range err.Unwrap() {
			if found = Find[E](branch); found == nil {
				break
			}
		}
		return found
	}
	return nil
}
