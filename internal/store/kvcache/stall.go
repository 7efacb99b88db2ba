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
	beat = 500 * time.Millisecond
	// currentTimeout is how long Current waits, beside its context.
	currentTimeout = 5 * time.Second
)

var (
	errStoodStill = errors.New("this node was stalled or partitioned and has not reloaded its data yet")
	errAlone      = errors.New("the bucket leader has no recent contact with a quorum")
)

// beatUntil notices that the process stood still, until ctx ends.
func (b *Bucket[T]) beatUntil(ctx context.Context) {
	for range pause.Ticks(ctx.Done(), beat) {
		b.awake()
	}
}

// awake starts a reload if the process has stalled. Reads call it too: one can arrive before the
// next beat.
func (b *Bucket[T]) awake() {
	if _, stalled := b.stalls.Check(); stalled {
		b.stoodStill()
	}
}

// Doubt says that this server may have missed something in another way: what Current tells
// then is loaded anew. A server alone misses nothing.
func (b *Bucket[T]) Doubt() {
	if b.leader != nil {
		b.stoodStill()
	}
}

// Trust takes Doubt back, when there is nobody who could tell, nor have changed anything:
// Current then tells what the view has.
func (b *Bucket[T]) Trust() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current != nil {
		close(b.current)
		b.current = nil
	}
}

func (b *Bucket[T]) stoodStill() {
	b.mu.Lock()
	b.standstills++
	if b.current == nil {
		b.current = make(chan struct{})
	}
	b.mu.Unlock()
	b.breakWatch(errStoodStill)
}

// Current returns when the view is not older than a moment: at once, unless the process
// stood still. The error wraps ErrUnavailable.
func (b *Bucket[T]) Current(ctx context.Context) error {
	if b.leader == nil {
		return nil
	}
	b.awake()
	b.mu.Lock()
	current := b.current
	b.mu.Unlock()
	if current == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, currentTimeout)
	defer cancel()
	select {
	case <-current:
		return nil
	case <-ctx.Done():
		return unavailable(errStoodStill)
	}
}

// newest returns the revision that a view must show to be whole, as the leader says: the
// server that a watch is on may be behind. After a standstill it is asked for one whom a
// majority has heard: who stood still itself believes for a while that it leads.
func (b *Bucket[T]) newest(ctx context.Context, stream *jetstream.StreamInfo) (revision uint64, standstills int, err error) {
	if b.leader == nil {
		return 0, 0, nil
	}
	b.mu.Lock()
	standstills, waits := b.standstills, b.current != nil
	b.mu.Unlock()
	if waits && !leads(stream.Cluster) {
		return 0, standstills, errAlone
	}
	m, err := b.leader.last(ctx, b.prefix+">")
	return m.Sequence, standstills, err
}

// leads reports whether the stream's leader has had contact with a quorum since any stall ended.
func leads(c *jetstream.ClusterInfo) bool {
	return c == nil || quorum.SinceContact(c.Replicas) < fence.StallThreshold-beat // nil: a standalone server
}
