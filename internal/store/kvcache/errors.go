package kvcache

import (
	"errors"
	"fmt"
)

// Errors that writes return, in addition to those from the decide function.
var (
	// ErrConflict means that other writers kept changing the key. Nothing was written.
	ErrConflict = errors.New("the entry is being modified concurrently: try again")
	// ErrUnavailable means that the bucket is temporarily unavailable. A write may or may not
	// have taken effect.
	ErrUnavailable = errors.New("the bucket is not available: try again")
)

func unavailable(err error) error {
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
