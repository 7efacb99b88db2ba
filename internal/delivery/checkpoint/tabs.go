package checkpoint

import (
	"slices"
	"time"
)

// Two tabs may share a name. A new connection then continues an unknown one of them, so it starts from
// the lowest position, and no position is discarded until it is clear that its tab has moved on.

// SetProbe sets the function that makes a living client send input. It is called when a newer connection
// has superseded this one, because an idle tab would otherwise be taken for that one's predecessor.
func (h *Holder) SetProbe(probe func()) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	h.probe = probe
}

func (h *Holder) probeLocked() {
	if h.probe != nil {
		go h.probe()
	}
}

// probeTakenOverLocked probes a connection that another node has taken over, as soon as its input counts.
func (h *Holder) probeTakenOverLocked(now time.Time) {
	if h.takenOver && !h.isProbed && now.Sub(h.takenOverAt) >= lateInputWindow {
		h.isProbed = true
		h.probeLocked()
	}
}

// leaveRivalsLocked records that h is alive, so that no newer connection continues it.
func (h *Holder) leaveRivalsLocked() {
	for _, newer := range h.entry.holders {
		i := slices.Index(newer.rivals, h)
		if i < 0 {
			continue
		}
		newer.rivals = slices.Delete(newer.rivals, i, i+1)
		if len(newer.rivals) == 0 {
			h.store.claimClosedLocked(h.entry)
		}
	}
}

// limitUnclaimedLocked is called when closed checkpoints stay although a connection has inherited them. Each
// close of that tab would otherwise extend them, and it would get the same old statuses for ever.
func (s *Store) limitUnclaimedLocked(e *entry) {
	if e.unclaimedUntil.IsZero() {
		e.unclaimedUntil = latestExpiry(e.closedCheckpoints)
	}
	limitExpiry(e.closedCheckpoints, e.unclaimedUntil)
}

// expireClosedLocked removes the closed checkpoints that have expired, so that no merge revives them.
func (s *Store) expireClosedLocked(e *entry, now time.Time) {
	for subject, cp := range e.closedCheckpoints {
		if cp.hasExpired(now) {
			s.deleteLocked(e.closedCheckpoints, subject)
		}
	}
	if len(e.closedCheckpoints) == 0 && e.closedCount > 0 {
		s.clearClosedLocked(e)
	}
}
