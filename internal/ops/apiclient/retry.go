package apiclient

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// ErrNoReply means that the time ran out during the first try.
var ErrNoReply = errors.New("the server does not reply")

// classifiedError says whether and when to retry.
type classifiedError struct {
	error
	temporary  bool
	retryAfter time.Duration
}

func (e *classifiedError) Unwrap() error { return e.error }

// Permanent marks an error as one that a retry cannot fix.
func Permanent(err error) error { return &classifiedError{error: err} }

// Temporary reports whether a retry may fix err. Errors of unknown kind count as network failures.
func Temporary(err error) bool {
	if classified, ok := errors.AsType[*classifiedError](err); ok {
		return classified.temporary
	}
	if refusal, ok := errors.AsType[*status.Error](err); ok {
		return refusal.Retryable()
	}
	return err != nil
}

// Retry calls try until it succeeds, fails permanently or ctx ends, and returns the last failure.
// It passes the first temporary failure to onFailure, unless that is nil.
func Retry(ctx context.Context, onFailure func(error), try func() error) error {
	backoff := pause.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	var last error
	for {
		err := try()
		switch {
		case !Temporary(err):
			return err
		case ctx.Err() != nil:
			return cmp.Or(last, ErrNoReply)
		case last == nil && onFailure != nil:
			onFailure(err)
		}
		last = err
		delay := backoff.Next()
		if classified, ok := errors.AsType[*classifiedError](err); ok {
			delay = max(delay, classified.retryAfter)
		}
		if !pause.For(ctx.Done(), delay) {
			return err
		}
	}
}

// Unreachable reports whether a request failed before there was a connection.
func Unreachable(err error) bool {
	operation, ok := errors.AsType[*net.OpError](err)
	return ok && operation.Op == "dial" || errors.As(err, new(locateError))
}

// locateError means that the server's address is unknown.
type locateError struct{ error }

func (e locateError) Unwrap() error { return e.error }
