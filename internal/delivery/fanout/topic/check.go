package topic

import (
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// NothingMissing is true when everything up to the end of g was delivered.
func (t *Topic) NothingMissing(g *recovery.Gap) bool {
	t.order.Lock()
	defer t.order.Unlock()
	return t.nothingMissingLocked(g)
}

func (t *Topic) nothingMissingLocked(g *recovery.Gap) bool {
	if _, open := g.Place(t.at); open {
		return false
	}
	t.knownLocked(g.UpTo)
	t.knownFurtherLocked()
	return true
}

// MendMissing fetches what is missing.
func (t *Topic) MendMissing(g *recovery.Gap) {
	t.order.Lock()
	defer t.order.Unlock()
	if t.nothingMissingLocked(g) {
		return
	}
	if i := slices.IndexFunc(t.waiting, func(w waiter) bool { return w.gap != nil }); i >= 0 {
		t.waiting[i].gap = g // what was asked before is not mended yet
		return
	}
	t.mendLocked(waiter{gap: g})
}

// Mark closes done when all that came before was handed over: now, or when the topic is
// mended.
func (t *Topic) Mark(done chan struct{}) {
	t.order.Lock()
	defer t.order.Unlock()
	if t.mending {
		t.waiting = append(t.waiting, waiter{done: done})
		return
	}
	close(done)
}
