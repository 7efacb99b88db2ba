package checkpoint

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// Holder owns the checkpoints of one open connection. It is safe for concurrent use.
type Holder struct {
	store *Store
	entry *entry
	id    string

	// superseded is true if another connection with the same key has copied the checkpoints and
	// this one has received no input since.
	superseded atomic.Bool

	// The fields below are guarded by Store.mu. See takeover.go.
	predecessors []string // ids of the latest connections that this one took over
	takenOver    bool     // superseded by a connection on another node
	probe        func()   // see SetProbe; may be nil
	isProbed     bool     // since it was taken over
	// rivals are the connections that were open when this one began, if the key also had closed ones. It
	// continues a closed one only if all of them prove to be alive.
	rivals []*Holder

	takenOverAt      time.Time
	lastSubscribedAt time.Time
	unblockedAt      time.Time
	resubscribeUntil time.Time // zero unless ExpectHistory was called

	closed    bool
	active    map[string]timedCheckpoint // checkpoints of current subscriptions
	inherited map[string]timedCheckpoint // taken over, but not yet subscribed to
	resuming  map[string]timedCheckpoint // returned by Take; the subscription is being set up
}

// Take returns the checkpoint from which a new subscription to the subject resumes. ok is false
// if there is no checkpoint, or if as many subscriptions have resumed as the previous
// connection had. The checkpoint remains available to a later connection until Set or Leave
// reports the outcome, because the client may reconnect while the subscription is still being
// set up.
func (h *Holder) Take(subject string) (_ Checkpoint, ok bool) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	return h.takeLocked(subject)
}

func (h *Holder) takeLocked(subject string) (_ Checkpoint, ok bool) {
	cp, ok := h.inherited[subject]
	if !ok {
		return Checkpoint{}, false
	}
	h.store.deleteLocked(h.inherited, subject)
	if !cp.expiresAt.After(time.Now()) {
		return Checkpoint{}, false
	}
	if cp.Subscriptions > 1 {
		rest := cp
		rest.Subscriptions--
		h.store.putLocked(h.inherited, subject, rest)
	}
	cp.Subscriptions = 1
	h.store.putLocked(h.resuming, subject, cp)
	return cp.Checkpoint, true
}

// Subjects returns the subjects that the connection can resume.
func (h *Holder) Subjects() []string {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	return slices.Collect(maps.Keys(h.inherited))
}

// Set updates the checkpoints of the given subjects. A checkpoint with no subscriptions deletes
// the subject.
func (h *Holder) Set(checkpoints map[string]Checkpoint) {
	s := h.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.closed {
		return
	}
	for subject, m := range checkpoints {
		m.historyBegan = h.historyBeganLocked(subject, m)
		prev, known := h.active[subject]
		_, isResuming := h.resuming[subject]
		if m.Subscriptions > prev.Subscriptions {
			h.lastSubscribedAt = time.Now()
		}
		if m.Subscriptions == 0 || m.Subscriptions > prev.Subscriptions {
			s.deleteLocked(h.resuming, subject) // the subscription has started or failed
		}
		switch {
		case m.Subscriptions == 0:
			_, isInherited := h.inherited[subject]
			if !known && !isInherited && !isResuming {
				continue
			}
			s.deleteLocked(h.active, subject)
			s.deleteLocked(h.inherited, subject)
		case known && prev.equal(m):
			continue
		default:
			s.putLocked(h.active, subject, timedCheckpoint{Checkpoint: m})
			if !s.evictToFitLocked() {
				s.stats.Refused++
				s.deleteLocked(h.active, subject)
				if known {
					s.putLocked(h.active, subject, prev) // the previous, lower position is still safe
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

// Leave saves the checkpoint of a subscription that ended without the client unsubscribing. A new
// subscription to the subject resumes from there.
func (h *Holder) Leave(subject string, left Checkpoint) {
	s := h.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.closed {
		return
	}
	left.Subscriptions = 1
	left.historyBegan = h.historyBeganLocked(subject, left)
	cp := timedCheckpoint{left, time.Now().Add(lifetime)}
	s.deleteLocked(h.resuming, subject)
	if existing, ok := h.inherited[subject]; ok {
		cp.Lower(existing.Checkpoint)
		cp.Subscriptions += existing.Subscriptions
	}
	s.putLocked(h.inherited, subject, cp)
	if !s.evictToFitLocked() {
		s.stats.Refused++
		s.deleteLocked(h.inherited, subject)
	}
	h.entry.dirty = true
}

// Heard records that the client has sent input on this connection. It is cheap.
func (h *Holder) Heard() {
	if !h.superseded.Load() {
		return
	}
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	if h.superseded.Load() && h.reviveLocked() {
		h.superseded.Store(false)
		h.leaveRivalsLocked()
		h.entry.dirty = true
	}
}

// Blocked records that the connection's input was not read from the given time until now. If that
// was long, the client may have given up and reconnected, so the queued input proves nothing.
func (h *Holder) Blocked(since time.Time) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	h.excuseDelayLocked(since)
	if time.Since(since) >= longBlock {
		h.unblockedAt = time.Now()
	}
}

// Close keeps the connection's checkpoints for the next connection with the same key. If the
// holder was superseded, they are discarded, because the newer connection has them. Close is
// idempotent.
func (h *Holder) Close() {
	now := time.Now()
	s := h.store
	e := h.entry
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.closed {
		return
	}
	h.closed = true
	h.rivals = nil
	h.probe = nil
	switch all := h.checkpointsLocked(now); {
	case h.superseded.Load():
	case len(all) == 0:
		s.queueBroadcastLocked(e, h.id)
	default:
		s.expireClosedLocked(e, now)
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
	s.evictToFitLocked()
}

// checkpointsLocked returns the checkpoints that a successor of this connection would inherit.
func (h *Holder) checkpointsLocked(now time.Time) map[string]timedCheckpoint {
	expiresAt := now.Add(lifetime)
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
