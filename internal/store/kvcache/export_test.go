package kvcache

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/fence"
)

// SimulateStall makes the bucket detect a process stall.
func (b *Bucket[T]) SimulateStall() { b.stalls.Reset(time.Now().Add(-fence.StallThreshold)) }

// ReadLeaderFrom sends the bucket's requests for single messages to another server.
func (b *Bucket[T]) ReadLeaderFrom(nc *nats.Conn) { b.leader.nc = nc }

// FetchAll catches up with the leader as Confirm does once it knows the committed revision.
func (b *Bucket[T]) FetchAll(ctx context.Context, revision uint64) error {
	return b.fetchAll(ctx, revision)
}

// RevisionToLoad returns the revision that a load would have to reach.
func (b *Bucket[T]) RevisionToLoad(ctx context.Context) (uint64, error) {
	w, err := b.openWatch(ctx)
	if err != nil {
		return 0, err
	}
	defer b.closeWatch(w)
	return w.leaderRevision, nil
}

// ReloadAround reads the bucket, calls between, and then replaces the view with what it has read.
func (b *Bucket[T]) ReloadAround(ctx context.Context, between func()) error {
	w, t, err := b.load(ctx)
	if err != nil {
		return err
	}
	b.closeWatch(w)
	between()
	b.view.replace(t)
	return nil
}
