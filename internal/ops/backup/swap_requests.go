package backup

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

const (
	// electionTimeout limits a request with its retries, unless its context has a deadline.
	electionTimeout = 30 * time.Second
	attemptTimeout  = 5 * time.Second
)

// retryDuringElection repeats a JetStream request while there is no leader to answer it.
func retryDuringElection[T any](ctx context.Context, request func(context.Context) (T, error)) error {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, electionTimeout)
		defer cancel()
	}
	_, err := leader.RetryDuringElection(ctx, attemptTimeout, request)
	return err
}

func (s *swap) updateStream(ctx context.Context, config jetstream.StreamConfig) error {
	return retryDuringElection(ctx, func(ctx context.Context) (jetstream.Stream, error) { return s.js.UpdateStream(ctx, config) })
}

// deleteStream deletes the stream, if it exists.
func (s *swap) deleteStream(ctx context.Context) error {
	err := retryDuringElection(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.js.DeleteStream(ctx, s.config.Name) })
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	return err
}

// closeStream makes the stream reject writes, and returns when all earlier ones are stored. After
// an error, the stream may be closed nevertheless.
func (s *swap) closeStream(ctx context.Context) error {
	subject := closedSubject + s.config.Name
	closed := s.config
	closed.Subjects = []string{subject}
	closed.SubjectTransform = nil
	if err := s.updateStream(ctx, closed); err != nil {
		return err
	}
	// Earlier messages may still be queued. Once this one is acknowledged, they have all been
	// stored.
	err := retryDuringElection(ctx, func(ctx context.Context) (*jetstream.PubAck, error) { return s.js.Publish(ctx, subject, nil) })
	if err != nil {
		return err
	}
	// nats-server may have matched a message to the old subjects, and not have queued it yet. The stream
	// must reject it, or it would be acknowledged and be missing from the copy.
	closed.MaxMsgSize = 1
	return s.updateStream(ctx, closed)
}
