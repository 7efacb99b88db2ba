package checkpoint

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Holder is one open connection's hold on its marks. Safe for concurrent use.
type Holder struct {
	store *Store
	entry *entry
	id    string

	// superseded: another connection of the same key has copied the marks, and
	// nothing has come from this one since.
	superseded atomic.Bool

	// Guarded by Store.mu; see takeover.go.
	predecessors []string // the connections that it has followed, the last ones
	takenOver    bool     // by a connection of another node: it is superseded

	takenOverAt      time.Time
	lastSubscribedAt time.Time // when the last of its subscriptions was made

	closed    bool
	active    map[string]timedCheckpoint // of its subscriptions
	inherited map[string]timedCheckpoint // taken over, and not subscribed to yet
	resuming  map[string]timedCheckpoint // of the subscription that is being made
}

// Take is for a new subscription of the subject: it returns from where it goes on.
// ok is false when nothing is known, and once as many subscriptions have gone on as
// there were before. Until Set or Leave says what became of the subscription, the
// mark stays for a next connection: making one takes time, and its browser may be
// back before it is made.
func (h *Holder) Take(subject string) (p streampos.Position, ok bool) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	cp, ok := h.inherited[subject]
	if !ok {
		return streampos.Position{}, false
	}
	h.store.deleteLocked(h.inherited, subject)
	if !cp.expiresAt.After(time.Now()) {
		return streampos.Position{}, false
	}
	if cp.Subscriptions > 1 {
		rest := cp
		rest.Subscriptions--
		h.store.putLocked(h.inherited, subject, rest)
	}
	cp.Subscriptions = 1
	h.store.putLocked(h.resuming, subject, cp)
	return cp.Place, true
}

// Filter returns the filter of the mark that Take has just returned for the subject.
func (h *Holder) Filter(subject string) filter.Filter {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	return h.resuming[subject].Filter
}

// Subjects are those that the connection may go on with.
func (h *Holder) Subjects() []string {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	return slices.Collect(maps.Keys(h.inherited))
}

// Set enters how far the subscriptions of each subject have arrived. No
// subscriptions: the subject is forgotten.
func (h *Holder) Set(checkpoints map[string]Checkpoint) {
	s := h.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.closed {
		return
	}
	for subject, m := range checkpoints {
		prev, known := h.active[subject]
		_, isResuming := h.resuming[subject]
		if m.Subscriptions > prev.Subscriptions {
			h.lastSubscribedAt = time.Now()
		}
		if m.Subscriptions == 0 || m.Subscriptions > prev.Subscriptions {
			s.deleteLocked(h.resuming, subject) // it is made, or will not be
		}
		switch {
		case m.Subscriptions == 0:
			_, isInherited := h.inherited[subject]
			if !known && !isInherited && !isResuming {
				continue
			}
			s.deleteLocked(h.active, subject)
			s.deleteLocked(h.inherited, subject)
		case known && prev.Subscriptions == m.Subscriptions && prev.Filter == m.Filter && prev.Place.Equal(m.Place):
			continue
		default:
			s.putLocked(h.active, subject, timedCheckpoint{Checkpoint: m})
			if !s.evictToFitLocked(h.entry) {
				s.stats.Refused++
				s.deleteLocked(h.active, subject)
				if known {
					s.putLocked(h.active, subject, prev) // the lower place is as good
				}
				continue
			}
			if !known && !isResuming {
				s.markUrgentLocked(h.entry)
			}
		}
		h.entry.dirty = true
	}
}

// Leave keeps the place of a subscription that has ended though its browser did
// not end it: a new one of the subject goes on from there.
func (h *Holder) Leave(subject string, p streampos.Position) {
	s := h.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.closed {
		return
	}
	cp := timedCheckpoint{Checkpoint{Place: p, Subscriptions: 1, Filter: cmp.Or(h.resuming[subject].Filter, h.active[subject].Filter)}, time.Now().Add(s.opts.Keep)}
	s.deleteLocked(h.resuming, subject)
	if existing, ok := h.inherited[subject]; ok {
		cp.Lower(existing.Checkpoint)
		cp.Subscriptions += existing.Subscriptions
	}
	s.putLocked(h.inherited, subject, cp)
	if !s.evictToFitLocked(h.entry) {
		s.stats.Refused++
		s.deleteLocked(h.inherited, subject)
	}
	h.entry.dirty = true
}

// Heard says that something has come from the connection's browser. It is cheap.
func (h *Holder) Heard() {
	if !h.superseded.Load() {
		return
	}
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	if h.reviveLocked() {
		h.superseded.Store(false)
		h.entry.dirty = true
	}
}

// Close ends the connection: its marks are away from now on. Those of one that was
// superseded are not needed, the newer one has them. Closing twice is fine.
func (h *Holder) Close() {
	now := time.Now()
	s, e := h.store, h.entry
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.closed {
		return
	}
	h.closed = true
	switch all := h.checkpointsLocked(now); {
	case h.superseded.Load():
	case len(all) == 0:
		s.queueBroadcastLocked(e, h.id)
	default:
		s.mergeLocked(e.closedCheckpoints, all)
		e.closedCount++
		e.closedIDs = append(e.closedIDs, h.id)
		e.predecessors = latestIDs(append(e.predecessors, h.predecessors...))
	}
	s.clearLocked(h.active)
	s.clearLocked(h.inherited)
	s.clearLocked(h.resuming)
	e.holders = slices.DeleteFunc(slices.Clone(e.holders), func(other *Holder) bool { return other == h })
	e.dirty = true
	s.queueBroadcastLocked(e)
	s.retainOrDropLocked(e, now)
	s.evictToFitLocked(nil)
}

// allLocked is what a next connection would need of this one.
func (h *Holder) checkpointsLocked(now time.Time) map[string]timedCheckpoint {
	expiresAt := now.Add(h.store.opts.Keep)
	all := make(map[string]timedCheckpoint, len(h.active)+len(h.inherited)+len(h.resuming))
	add := func(subject string, cp timedCheckpoint) {
		if existing, ok := all[subject]; ok {
			cp.Lower(existing.Checkpoint)
			cp.Subscriptions += existing.Subscriptions
			if existing.expiresAt.After(cp.expiresAt) {
				cp.expiresAt = existing.expiresAt
			}
		}
		all[subject] = cp
	}
	for _, checkpoints := range []map[string]timedCheckpoint{h.inherited, h.resuming} {
		for subject, cp := range checkpoints {
			if cp.expiresAt.After(now) {
				add(subject, cp)
			}
		}
	}
	for subject, cp := range h.active {
		cp.expiresAt = expiresAt
		add(subject, cp)
	}
	return all
}
