package kvcache

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// Confirm returns when the view shows every write that was acknowledged, on any node, before the
// call: those to the given keys, or all if there are none. It waits for an election as long as ctx
// allows. In a cluster it costs a round trip, which concurrent callers share. The error wraps
// ErrUnavailable.
func (b *Bucket[T]) Confirm(ctx context.Context, keys ...string) error {
	if b.leader == nil {
		return nil
	}
	if err := b.Current(ctx); err != nil {
		return err
	}
	revision, err := b.committed(ctx)
	if err != nil {
		return unavailable(fmt.Errorf("read from the leader of bucket %s: %w", b.name, err))
	}
	soon, cancel := context.WithTimeout(ctx, late)
	defer cancel()
	if b.view.await(soon, revision) == nil {
		return nil
	}
	if len(keys) == 0 {
		return unavailable(errBehind)
	}
	for _, key := range keys { // the watch may be on a node that was lost
		if b.values.Key(key) != nil {
			continue
		}
		if _, err := b.latest(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// committed returns the bucket's last revision. A leader that was cut off answers for up to 20 s
// more, so only one counts that has heard a quorum too recently to have a successor.
func (b *Bucket[T]) committed(ctx context.Context) (uint64, error) {
	came := time.Now()
	q := b.leader.enter(b.stream)
	defer b.leader.leave(b.stream, q)
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if q.asked.After(came) {
		return q.answer.Sequence, nil
	}
	var noQuorum error
	policy := leader.Policy{Timeout: lookTimeout, Delay: firstRetry, Retryable: func(err error) bool {
		noQuorum = b.storable()
		return noQuorum == nil && (errors.Is(err, errAlone) || leader.Passing(err))
	}}
	revision, err := leader.Retry(ctx, policy, func(ctx context.Context) (uint64, error) {
		asked := time.Now()
		stream, err := b.js.Stream(ctx, b.stream)
		if err != nil {
			return 0, err
		}
		info := stream.CachedInfo()
		if c := info.Cluster; c != nil && (c.Leader == "" || !leads(c)) {
			return 0, errAlone
		}
		q.asked, q.answer = asked, stored{Sequence: info.State.LastSeq}
		return info.State.LastSeq, nil
	})
	if noQuorum != nil {
		return 0, noQuorum
	}
	return revision, err
}
