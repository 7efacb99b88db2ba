package kvcache

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A cluster node that was stalled, by a stopped process or an overloaded machine, resumes with
// a stale view. Other nodes may have revoked access in the meantime, so it reloads the bucket
// before it answers.
//
//	following ──▶ no check for 3 s ──▶ Current blocks ──▶ reloaded up to the leader's revision ──▶ following

const (
	stallCheckInterval = 500 * time.Millisecond
	// reloadWaitTimeout limits Current, in addition to its context.
	reloadWaitTimeout = 5 * time.Second
)

var (
	errStalled         = errors.New("this node was stalled or partitioned and has not reloaded its data yet")
	errNoQuorumContact = errors.New("the bucket leader has no recent contact with a quorum")
)

// watchStalls checks for process stalls until ctx ends.
func (b *Bucket[T]) watchStalls(ctx context.Context) {
	for range pause.Ticks(ctx.Done(), stallCheckInterval) {
		b.checkStall()
	}
}

// checkStall starts a reload if the process has stalled. Reads call it too, because one can
// arrive before the next periodic check.
func (b *Bucket[T]) checkStall() {
	if _, stalled := b.stalls.Check(); stalled {
		b.forceReload()
	}
}

// MarkStale starts a reload, which Current then waits for. It is for other causes of missed
// changes than a stall. It does nothing on a standalone server.
func (b *Bucket[T]) MarkStale() {
	if b.leader != nil {
		b.forceReload()
	}
}

// ClearStale undoes MarkStale, so that Current accepts the existing view. It is for an isolated
// node, which cannot reload.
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

// Current waits until the view is up to date. It returns immediately unless the process was
// stalled or the view was marked stale. The error wraps ErrUnavailable.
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

// leaderRevision returns the revision that a complete view must reach. It asks the leader,
// because the replica that serves a watch may be behind. After a stall the leader must have
// recent contact with a majority, because a stalled node briefly still believes that it leads.
func (b *Bucket[T]) leaderRevision(ctx context.Context, stream *jetstream.StreamInfo) (revision uint64, stallCount int, err error) {
	if b.leader == nil {
		return 0, 0, nil
	}
	b.mu.Lock()
	stallCount = b.stallCount
	afterStall := b.reloaded != nil
	b.mu.Unlock()
	if afterStall && !quorum.BacksReply(stream.Cluster) {
		return 0, stallCount, errNoQuorumContact
	}
	m, err := b.leader.last(ctx, b.prefix+">")
	if err != nil || m.Sequence >= stream.State.LastSeq {
		return m.Sequence, stallCount, err
	}
	revision, err = b.lastStoredRevision(ctx, stream.State.LastSeq) // a replaced leader may have replied
	return revision, stallCount, err
}
