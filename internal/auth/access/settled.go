package access

import (
	"iter"
	"maps"
)

// Progress returns a function that reports whether the revocations that were reported before this
// call have been applied to the clients. If conversations is set, so must their changes. Later
// reports do not count, so it becomes true on a busy server too.
func (a *Access) Progress(conversations bool) (isApplied func() bool) {
	generation := a.revocations.generation.Load()
	change := a.reviews.changes.Load()
	return func() bool {
		if a.tasks.Closed() { // Stop is called when no client is left
			return true
		}
		if a.revocations.checked.Load() < generation {
			return false
		}
		return !conversations || a.reviews.hasReviewed(change)
	}
}

// hasReviewed reports whether no change up to this number is waiting or in review.
func (r *reviews) hasReviewed(change uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, stage := range []iter.Seq[uint64]{maps.Values(r.reported), maps.Values(r.matching), maps.Values(r.inReview)} {
		for oldest := range stage {
			if oldest <= change {
				return false
			}
		}
	}
	for _, waiting := range r.pending {
		if waiting.change <= change {
			return false
		}
	}
	return true
}
