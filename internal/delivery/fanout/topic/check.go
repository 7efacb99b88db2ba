package topic

import (
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// IsComplete reports whether every status up to the end of g has been delivered.
func (t *Topic) IsComplete(g *recovery.Gap) bool {
	t.order.Lock()
	defer t.order.Unlock()
	return t.isCompleteLocked(g)
}

func (t *Topic) isCompleteLocked(g *recovery.Gap) bool {
	if _, hasMissing := g.ReadPosition(t.tracker); hasMissing {
		return false
	}
	t.markCompleteLocked(g.UpTo)
	t.promoteFollowersLocked()
	return true
}

// Epoch returns the stream epoch of a resumable topic that has started.
func (t *Topic) Epoch() string { return t.tracker.Epoch() }

// CompleteUpTo returns a sequence up to which every status has been delivered.
func (t *Topic) CompleteUpTo() uint64 { return t.tracker.After() }

// TryAdvance records that the stream has no status for the topic between CompleteUpTo and upTo.
// It returns false instead of waiting for a delivery in progress.
func (t *Topic) TryAdvance(upTo uint64) bool {
	if !t.order.TryLock() {
		return false
	}
	defer t.order.Unlock()
	t.markCompleteLocked(upTo)
	t.promoteFollowersLocked()
	return true
}

// RecoverMissing starts recovering the statuses of g that have not been delivered.
func (t *Topic) RecoverMissing(g *recovery.Gap) {
	t.order.Lock()
	defer t.order.Unlock()
	if t.isCompleteLocked(g) {
		return
	}
	if i := slices.IndexFunc(t.waiting, func(w pendingItem) bool { return w.gap != nil }); i >= 0 {
		t.waiting[i].gap = g // replaces an earlier gap that is still queued
		return
	}
	t.startRecoveryLocked(pendingItem{gap: g})
}

// ReportExpired makes the next message report a truncation, if retention has removed statuses
// that the topic may have missed while it was interrupted. first is the first retained
// sequence.
func (t *Topic) ReportExpired(first uint64) {
	t.order.Lock()
	defer t.order.Unlock()
	before, wasInterrupted := t.upstream.InterruptedAfter()
	accountedFor := max(before, t.tracker.After(), t.reportedAt, t.deletion.cutoff.Statuses)
	if !wasInterrupted || first <= accountedFor+1 {
		return
	}
	t.truncated = first
	t.invalidateCacheLocked(max(first-1, t.tracker.Newest()))
}

// NotifyWhenDrained closes done once all earlier messages have been delivered: immediately, or
// after the gap recovery in progress.
func (t *Topic) NotifyWhenDrained(done chan struct{}) {
	t.order.Lock()
	defer t.order.Unlock()
	if t.recovering {
		t.waiting = append(t.waiting, pendingItem{done: done})
		return
	}
	close(done)
}
