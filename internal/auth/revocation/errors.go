package revocation

import "errors"

// What callers test for.
var (
	// ErrInvalid: the entry breaks a rule of Validate.
	ErrInvalid = errors.New("revocation is invalid")
	// ErrTooMany: there are MaxEntries.
	ErrTooMany = errors.New("too much is taken back: give some back")
	// ErrUnavailable: the bucket does not work at the moment. For a write it is
	// open whether it took place.
	ErrUnavailable = errors.New("what is taken back cannot be changed: try again")
)
