// Package leader asks JetStream what only the leader of a stream answers. While the
// servers of a cluster elect another one, for 4 to 9 s, a question is lost without a word,
// or refused as passing (nats-server 2.15.2): it is asked again.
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

// again is the pause behind an answer that nobody leads just now.
const again = 50 * time.Millisecond

// Outlast calls ask until it succeeds, fails for good, or ctx ends, and returns what the
// last one did. Each has so long: what is asked may be done more than once.
func Outlast[T any](ctx context.Context, each time.Duration, ask func(context.Context) (T, error)) (T, error) {
	for {
		asked, cancel := context.WithTimeout(ctx, each)
		answer, err := ask(asked)
		cancel()
		if err == nil || !Passing(err) || !pause.For(ctx.Done(), again) {
			return answer, err
		}
	}
}

// Passing tells whether the same may work in a moment: nobody leads the stream, or who led
// it has just gone.
func Passing(err error) bool {
	var api *jetstream.APIError
	var told *status.Error
	return Silent(err) ||
		errors.As(err, &api) && api.Code == http.StatusServiceUnavailable ||
		errors.As(err, &told) && told.Code == http.StatusServiceUnavailable
}

// Silent tells whether there was no answer.
func Silent(err error) bool {
	return slices.ContainsFunc(silences(), func(e error) bool { return errors.Is(err, e) })
}

func silences() []error {
	return []error{context.DeadlineExceeded, nats.ErrTimeout, nats.ErrNoResponders, jetstream.ErrNoStreamResponse, jetstream.ErrAsyncPublishTimeout}
}
