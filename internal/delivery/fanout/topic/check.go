package topic

import (
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// NothingMissing is true when everything up to the end of g was delivered.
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

// MendMissing fetches what is missing.
func (t *Topic) RecoverMissing(g *recovery.Gap) {
	t.order.Lock()
	defer t.order.Unlock()
	if t.isCompleteLocked(g) {
		return
	}
	if i := slices.IndexFunc(t.waiting, func(w pendingItem) bool { return w.gap != nil }); i >= 0 {
		t.waiting[i].gap = g // what was asked before is not mended yet
		return
	}
	t.startRecoveryLocked(pendingItem{gap: g})
}

// Mark closes done when all that came before was handed over: now, or when the topic is
// mended.
func (t *Topic) NotifyWhenDrained(done chan struct{}) {
	t.order.Lock()
	defer t.order.Unlock()
	if t.recovering {
		t.waiting = append(t.waiting, pendingItem{done: done})
		return
	}
	close(done)
}
