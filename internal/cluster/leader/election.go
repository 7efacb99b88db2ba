// Package leader retries JetStream requests that only a leader can answer. During an election,
// which takes 4 to 9 s, they are dropped silently or fail with a temporary error (nats-server
// 2.15.2).
package leader

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// retryDelay is the delay after a reply that there is no leader.
const retryDelay = 50 * time.Millisecond

// Policy says how Retry repeats a request.
type Policy struct {
	Timeout   time.Duration // for each attempt
	Delay     time.Duration // between attempts
	Retryable func(error) bool
}

// Retry calls attempt until it succeeds, its error is not retryable, or ctx ends, and returns the
// last result. The request may be executed more than once.
func Retry[T any](ctx context.Context, p Policy, attempt func(context.Context) (T, error)) (T, error) {
	for {
		limited, cancel := context.WithTimeout(ctx, p.Timeout)
		reply, err := attempt(limited)
		cancel()
		if err == nil || !p.Retryable(err) || !pause.For(ctx.Done(), p.Delay) {
			return reply, err
		}
	}
}

// RetryDuringElection calls Retry with a policy that retries the errors caused by a leader
// election.
func RetryDuringElection[T any](ctx context.Context, attemptTimeout time.Duration, attempt func(context.Context) (T, error)) (T, error) {
	return Retry(ctx, Policy{Timeout: attemptTimeout, Delay: retryDelay, Retryable: IsTransient}, attempt)
}

// IsTransient reports whether a retry may succeed, because the stream has no leader or has just
// lost it.
func IsTransient(err error) bool {
	if IsNoReply(err) {
		return true
	}
	var api *jetstream.APIError
	if errors.As(err, &api) && api.Code == http.StatusServiceUnavailable {
		return true
	}
	var statusErr *status.Error
	return errors.As(err, &statusErr) && statusErr.Code == http.StatusServiceUnavailable
}

// IsNoReply reports whether err means that a request got no reply.
func IsNoReply(err error) bool {
	return slices.ContainsFunc(noReplyErrors(), func(e error) bool { return errors.Is(err, e) })
}

func noReplyErrors() []error {
	return []error{context.DeadlineExceeded, nats.ErrTimeout, nats.ErrNoResponders, jetstream.ErrNoStreamResponse, jetstream.ErrAsyncPublishTimeout}
}
