package kvcache

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// Confirm returns when the view shows every write that was acknowledged, on any node, before the
// call: those to the given keys, or all if there are none. It waits for an election as long as ctx
// allows. In a cluster it costs a round trip, which concurrent callers share. The error wraps
// ErrUnavailable.
func (b *Bucket[T]) Confirm(ctx context.Context, keys ...string) error {
	if b.leader == nil {
		return nil
	}
	for {
		if err := b.confirmOnce(ctx, keys); !errors.Is(err, errOutdatedReply) {
			return err
		}
	}
}

// ConfirmWatch is like Confirm for all keys, but fails if the watch does not deliver the writes
// promptly. A caller that relies on OnChange needs this.
func (b *Bucket[T]) ConfirmWatch(ctx context.Context) error {
	if b.leader == nil {
		return nil
	}
	_, err := b.awaitWatch(ctx)
	return err
}

// awaitWatch returns the bucket's last revision, with errBehind if the watch is slow to reach it.
func (b *Bucket[T]) awaitWatch(ctx context.Context) (uint64, error) {
	if err := b.Current(ctx); err != nil {
		return 0, err
	}
	revision, err := b.committedRevision(ctx)
	if err != nil {
		return 0, unavailable(fmt.Errorf("read from the leader of bucket %s: %w", b.name, err))
	}
	ctx, cancel := context.WithTimeout(ctx, watchLagTimeout)
	defer cancel()
	if b.view.await(ctx, revision) != nil {
		return revision, unavailable(errBehind)
	}
	return revision, nil
}

// confirmOnce waits for the watch before it can fail with errOutdatedReply, so a retry needs no delay.
func (b *Bucket[T]) confirmOnce(ctx context.Context, keys []string) error {
	revision, err := b.awaitWatch(ctx)
	if !errors.Is(err, errBehind) {
		return err
	}
	fetch := b.fetchUpTo
	if len(keys) == 0 {
		fetch = b.fetchAll
	}
	if err := fetch(ctx, revision); err != nil { // the watch may be served by a slow or lost node
		return unavailable(fmt.Errorf("catch up with the leader of bucket %s: %w", b.name, err))
	}
	for _, key := range keys { // a key that was written again meanwhile is now beyond revision
		if b.codec.ValidateKey(key) != nil {
			continue
		}
		if _, err := b.latest(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// committedRevision returns the bucket's last revision. A partitioned leader keeps replying for
// up to 20 s, so a reply counts only if the leader had contact with a quorum too recently to
// have been replaced.
func (b *Bucket[T]) committedRevision(ctx context.Context) (uint64, error) {
	arrived := time.Now()
	q := b.leader.joinGroup(b.stream)
	defer b.leader.leaveGroup(b.stream, q)
	select {
	case q.lock <- struct{}{}:
		defer func() { <-q.lock }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if q.sentAt.After(arrived) {
		return q.result.Sequence, nil
	}
	var noQuorum error
	policy := leader.Policy{Timeout: lookupTimeout, Delay: initialRetryDelay, Retryable: func(err error) bool {
		noQuorum = b.checkStorage()
		return noQuorum == nil && (errors.Is(err, errNoQuorumContact) || leader.IsTransient(err))
	}}
	revision, err := leader.Retry(ctx, policy, func(ctx context.Context) (uint64, error) {
		sentAt := time.Now()
		stream, err := b.js.Stream(ctx, b.stream)
		if err != nil {
			return 0, err
		}
		info := stream.CachedInfo()
		if !quorum.BacksReply(info.Cluster) {
			return 0, errNoQuorumContact
		}
		q.sentAt = sentAt
		q.result = leader.Message{Sequence: info.State.LastSeq}
		return info.State.LastSeq, nil
	})
	if noQuorum != nil {
		return 0, noQuorum
	}
	return revision, err
}
