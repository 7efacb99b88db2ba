package revocation

import "errors"

// Sentinel errors.
var (
	// ErrInvalid means that the entry fails Validate.
	ErrInvalid = errors.New("revocation is invalid")
	// ErrUnavailable means that the bucket is temporarily unavailable. A write that returns it
	// may or may not have been applied.
	ErrUnavailable = errors.New("revocations cannot be changed at the moment: try again")
)
