package kvcache

import (
	"context"
	"errors"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// When a partition ends, a replaced leader and its successor both reply for a moment, and a reply
// with a message does not name its sender. Any message that either returns was committed, but
// "this is the last one" may be wrong. A reader therefore continues to a revision that it knows.

var errOutdatedReply = errors.New("the reply came from a server that has missed writes")

// fetchAll is like fetchUpTo, but also finds the keys that are written again meanwhile, and so move
// beyond revision. It continues until the bucket has no newer write, or the watch has caught up.
func (b *Bucket[T]) fetchAll(ctx context.Context, revision uint64) error {
	for b.view.revision() < revision {
		if err := b.fetchUpTo(ctx, revision); err != nil {
			return err
		}
		newest, err := b.committedRevision(ctx)
		if err != nil || newest == revision {
			return err
		}
		revision = newest
	}
	return nil
}

// fetchUpTo reads from the leader all writes up to revision that the view lacks. Concurrent
// callers share the work.
func (b *Bucket[T]) fetchUpTo(ctx context.Context, revision uint64) error {
	select {
	case b.fetching <- struct{}{}:
		defer func() { <-b.fetching }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		reached := b.view.completeUpTo()
		if reached >= revision {
			return nil
		}
		m, err := b.leader.next(ctx, b.prefix+">", reached)
		if err != nil {
			return err
		}
		if m.Sequence > 0 {
			if err := b.applyFetched(strings.TrimPrefix(m.Subject, b.prefix), m); err != nil {
				return err
			}
			b.view.markFetched(reached, m.Sequence)
			continue
		}
		stored, err := b.lastStoredRevision(ctx, revision)
		if err != nil {
			return err
		}
		if stored > reached {
			return errOutdatedReply
		}
		b.view.markFetched(reached, revision) // the rest was purged
	}
}

// lastStoredRevision returns the revision of the newest message on a server that has reached the
// committed revision. It is lower than that only after a purge. The reply lists every replaced
// message, so try leaderReader first.
func (b *Bucket[T]) lastStoredRevision(ctx context.Context, committed uint64) (uint64, error) {
	return leader.RetryDuringElection(ctx, openTimeout, func(ctx context.Context) (uint64, error) {
		stream, err := b.js.Stream(ctx, b.stream)
		if err != nil {
			return 0, err
		}
		info, err := stream.Info(ctx, jetstream.WithDeletedDetails(true))
		if err != nil {
			return 0, err
		}
		if info.State.LastSeq < committed {
			return 0, errOutdatedReply
		}
		return lastStoredSequence(info.State), nil
	})
}

// lastStoredSequence returns 0 for an empty stream. state must include the deleted sequences.
func lastStoredSequence(state jetstream.StreamState) uint64 {
	if state.Msgs == 0 {
		return 0
	}
	last := state.FirstSeq + state.Msgs - 1
	for _, deleted := range state.Deleted { // in ascending order
		if state.FirstSeq <= deleted && deleted <= last {
			last++
		}
	}
	return last
}
