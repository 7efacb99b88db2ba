package access

import (
	"maps"

	"github.com/statuswire/statuswire/status"
)

// Progress returns a function that reports whether the revocations that were reported before this
// call have been applied to the clients. If conversations is set, so must their changes. Later
// reports do not count, so it becomes true on a busy server too.
func (a *Access) Progress(conversations bool) (isApplied func() bool) {
	generation := a.revocations.generation.Load()
	change := a.reviews.changes.Load()
	return func() bool {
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
	for _, open := range []map[status.ConversationID]uint64{r.inReview, r.pending} {
		for oldest := range maps.Values(open) {
			if oldest <= change {
				return false
			}
		}
	}
	return true
}
