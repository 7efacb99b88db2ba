package keyring

import "errors"

// Sentinel errors.
var (
	// ErrNotFound means that no key has the name.
	ErrNotFound = errors.New("there is no key of that name")
	// ErrExists means that the name or the public key is already in use.
	ErrExists = errors.New("the key exists already")
	// ErrInvalid means that the key fails Validate.
	ErrInvalid = errors.New("key is invalid")
	// ErrTooMany means that MaxKeys has been reached.
	ErrTooMany = errors.New("there are too many keys: revoke some")
	// ErrUnavailable means that the bucket is temporarily unavailable. A write that returns it
	// may or may not have been applied.
	ErrUnavailable = errors.New("the keys are not available: try again")
)
