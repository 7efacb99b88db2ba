package kvcache

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A server of a cluster that stood still (the process was stopped, the machine was busy
// with something else) wakes with an old view, and does not know it. Others may have
// taken access from somebody meanwhile. So it loads the bucket anew before it answers.
//
//	follows ──▶ no beat for 3 s ──▶ Current waits ──▶ loaded, as the leader has it ──▶ follows

const (
	stallCheckInterval = 500 * time.Millisecond
	// currentTimeout is how long Current waits, beside its context.
	reloadWaitTimeout = 5 * time.Second
)

var (
	errStalled         = errors.New("this node was stalled or partitioned and has not reloaded its data yet")
	errNoQuorumContact = errors.New("the bucket leader has no recent contact with a quorum")
)

// beatUntil notices that the process stood still, until ctx ends.
func (b *Bucket[T]) watchStalls(ctx context.Context) {
	for range pause.Ticks(ctx.Done(), stallCheckInterval) {
		b.checkStall()
	}
}

// awake starts a reload if the process has stalled. Reads call it too: one can arrive before the
// next beat.
func (b *Bucket[T]) checkStall() {
	if _, stalled := b.stalls.Check(); stalled {
		b.forceReload()
	}
}

// Doubt says that this server may have missed something in another way: what Current tells
// then is loaded anew. A server alone misses nothing.
func (b *Bucket[T]) MarkStale() {
	if b.leader != nil {
		b.forceReload()
	}
}

// Trust takes Doubt back, when there is nobody who could tell, nor have changed anything:
// Current then tells what the view has.
func (b *Bucket[T]) ClearStale() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reloaded != nil {
		close(b.reloaded)
		b.reloaded = nil
	}
}

func (b *Bucket[T]) forceReload() {
	b.mu.Lock()
	b.stallCount++
	if b.reloaded == nil {
		b.reloaded = make(chan struct{})
	}
	b.mu.Unlock()
	b.breakWatch(errStalled)
}

// Current returns when the view is not older than a moment: at once, unless the process
// stood still. The error wraps ErrUnavailable.
func (b *Bucket[T]) Current(ctx context.Context) error {
	if b.leader == nil {
		return nil
	}
	b.checkStall()
	b.mu.Lock()
	reloaded := b.reloaded
	b.mu.Unlock()
	if reloaded == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reloadWaitTimeout)
	defer cancel()
	select {
	case <-reloaded:
		return nil
	case <-ctx.Done():
		return unavailable(errStalled)
	}
}

// newest returns the revision that a view must show to be whole, as the leader says: the
// server that a watch is on may be behind. After a standstill it is asked for one whom a
// majority has heard: who stood still itself believes for a while that it leads.
func (b *Bucket[T]) leaderRevision(ctx context.Context, stream *jetstream.StreamInfo) (revision uint64, stallCount int, err error) {
	if b.leader == nil {
		return 0, 0, nil
	}
	b.mu.Lock()
	stallCount, afterStall := b.stallCount, b.reloaded != nil
	b.mu.Unlock()
	if afterStall && !hasQuorumContact(stream.Cluster) {
		return 0, stallCount, errNoQuorumContact
	}
	m, err := b.leader.last(ctx, b.prefix+">")
	return m.Sequence, stallCount, err
}

// leads reports whether the stream's leader has had contact with a quorum since any stall ended.
func hasQuorumContact(c *jetstream.ClusterInfo) bool {
	return c == nil || quorum.SinceContact(c.Replicas) < fence.StallThreshold-stallCheckInterval // nil: a standalone server
}
