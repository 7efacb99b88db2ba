package revocation

import "errors"

// What callers test for.
var (
	// ErrInvalid: the entry breaks a rule of Validate.
	ErrInvalid = errors.New("revocation is invalid")
	// ErrTooMany: there are MaxEntries.
	ErrTooMany = errors.New("there are too many revocations: unblock users or restore tokens")
	// ErrUnavailable: the bucket does not work at the moment. For a write it is
	// open whether it took place.
	ErrUnavailable = errors.New("revocations cannot be changed at the moment: try again")
)
