package apiclient

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// ErrNoReply means that the context ended before any try had an outcome.
var ErrNoReply = Transient(errors.New("the server does not reply"))

// Retries configures Retry. A zero field selects its default.
type Retries struct {
	// FirstWait is the delay before the first retry. Each later delay is twice as long, up to MaxWait.
	// Default 50 ms and 1 s.
	FirstWait, MaxWait time.Duration
	// TryTimeout is how long a try may take before the next one begins. It keeps waiting beside that
	// one, because a slow server might otherwise never reply in time. Default: tries do not overlap.
	TryTimeout time.Duration
	// OnFailure gets the first temporary failure.
	OnFailure func(error)
}

func (r Retries) backoff() pause.Backoff {
	return pause.Backoff{First: cmp.Or(r.FirstWait, 50*time.Millisecond), Max: cmp.Or(r.MaxWait, time.Second)}
}

type tryOutcome[T any] struct {
	number int
	value  T
	err    error
}

// Retry calls try until it succeeds or fails permanently, or until ctx ends. In the last case it
// returns the latest temporary failure, or ErrNoReply. No try outlives the call, so none is sent
// after the caller's next request.
func Retry[T any](ctx context.Context, r Retries, try func(context.Context) (T, error)) (T, error) {
	var tries sync.WaitGroup
	defer tries.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan tryOutcome[T])
	returned := make(chan struct{})
	defer close(returned)

	var lastErr error
	backoff := r.backoff()
	underWay := 0
	for number := 0; ; number++ {
		underWay++
		tries.Go(func() {
			value, err := try(ctx)
			select {
			case outcomes <- tryOutcome[T]{number, value, err}:
			case <-returned:
			}
		})
		delay := backoff.Next()
		var next <-chan time.Time
		if r.TryTimeout > 0 {
			next = time.After(r.TryTimeout + delay)
		}
		for waiting := true; waiting; {
			var ended <-chan struct{}
			if underWay == 0 { // otherwise the tries end with ctx, and one may still succeed
				ended = ctx.Done()
			}
			select {
			case o := <-outcomes:
				underWay--
				if ctx.Err() != nil && (Temporary(o.err) || errors.Is(o.err, ctx.Err())) {
					if errors.Is(o.err, errForeignReply) { // ctx has not caused this one
						lastErr = o.err
					}
					continue
				}
				if !Temporary(o.err) {
					return o.value, o.err
				}
				if lastErr == nil && r.OnFailure != nil {
					r.OnFailure(o.err)
				}
				lastErr = o.err
				if o.number == number {
					next = time.After(max(delay, retryAfter(o.err)))
				}
			case <-next:
				waiting = ctx.Err() != nil
			case <-ended:
				var none T
				return none, cmp.Or(lastErr, ErrNoReply)
			}
		}
	}
}

// Do is Retry for a try without a result.
func (r Retries) Do(ctx context.Context, try func(context.Context) error) error {
	_, err := Retry(ctx, r, func(ctx context.Context) (struct{}, error) { return struct{}{}, try(ctx) })
	return err
}

// classifiedError says whether and when to retry.
type classifiedError struct {
	error
	temporary  bool
	retryAfter time.Duration
}

func (e *classifiedError) Unwrap() error { return e.error }

// Permanent marks an error as one that a retry cannot fix.
func Permanent(err error) error { return &classifiedError{error: err} }

// Transient marks an error as a network failure, unless it is nil, marked already, or the server's.
func Transient(err error) error {
	if err == nil || errors.As(err, new(*classifiedError)) || errors.As(err, new(*status.Error)) {
		return err
	}
	return &classifiedError{error: err, temporary: true}
}

// Temporary reports whether a retry may fix err.
func Temporary(err error) bool {
	if classified, ok := errors.AsType[*classifiedError](err); ok {
		return classified.temporary
	}
	if refusal, ok := errors.AsType[*status.Error](err); ok {
		return refusal.Retryable()
	}
	return errors.Is(err, context.DeadlineExceeded)
}

func retryAfter(err error) time.Duration {
	if classified, ok := errors.AsType[*classifiedError](err); ok {
		return classified.retryAfter
	}
	return 0
}

// Unreachable reports whether a request failed before there was a connection.
func Unreachable(err error) bool {
	operation, ok := errors.AsType[*net.OpError](err)
	dialFailed := ok && operation.Op == "dial"
	return dialFailed || errors.As(err, new(locateError))
}

// locateError means that the server's address is unknown.
type locateError struct{ error }

func (e locateError) Unwrap() error { return e.error }
