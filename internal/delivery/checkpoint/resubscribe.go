package checkpoint

import (
	"slices"
	"time"
)

// A client that is offline cannot send its UNSUB, so the checkpoint of a closed view stays. A later SUB
// to that subject may repeat the old subscription, which needs what it has missed. It may also belong
// to a new view, which needs the history. The SUB does not say which (ADR 0053), so it gets:
//
//	right after the login, without a new id   what was missed
//	otherwise                                 the marked history before the checkpoint, and what was missed

// unclaimedAfter is how long a SUB may be delayed inside the server. After that, the checkpoints that no
// SUB has taken get the history on later connections too.
const unclaimedAfter = 30 * time.Second

// ExpectHistory declares that a new subscription of the connection needs the history. Call it right
// after the login, with the client's round-trip time.
func (h *Holder) ExpectHistory(roundTrip time.Duration) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	h.resubscribeUntil = time.Now().Add(roundTrip + h.store.opts.ResubscribeWithin)
}

func (h *Holder) expectsHistoryLocked() bool { return !h.resubscribeUntil.IsZero() }

// Request describes a SUB.
type Request struct {
	Subject    string
	ID         uint32    // as in Checkpoint.HighestID
	OtherIDs   []uint32  // of the connection's subscriptions to other subjects
	ReceivedAt time.Time // when the server began to handle it
}

// hasNewID reports whether the SUB cannot be a repetition of those that cp belongs to. A client that has
// given their id to another subject counts from the start on each connection, so its ids mean nothing.
func (r Request) hasNewID(cp Checkpoint) bool {
	return cp.HighestID != 0 && r.ID > cp.HighestID && !slices.Contains(r.OtherIDs, cp.HighestID)
}

// TakeFor is Take for a SUB that may be a new subscription.
func (h *Holder) TakeFor(r Request) (_ Checkpoint, ok bool) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	cp, ok := h.takeLocked(r.Subject)
	mayBeNew := r.ReceivedAt.After(h.resubscribeUntil) || r.hasNewID(cp)
	if ok && h.expectsHistoryLocked() && mayBeNew {
		cp.includeHistory()
	}
	return cp, ok
}

// includeHistory makes a subscription that resumes from c begin with the history.
func (c *Checkpoint) includeHistory() {
	if c.Place.Highest() < c.historyBegan { // within its history: going back from there would find older statuses
		c.Place.After = c.historyBegan
		c.Place.Seen = nil
	}
	c.AtHistoryStart = true
}

// excuseDelayLocked keeps a time in which the server has read no input from making the next SUB late.
func (h *Holder) excuseDelayLocked(since time.Time) {
	if since.Before(h.resubscribeUntil) {
		h.resubscribeUntil = h.resubscribeUntil.Add(time.Since(since))
	}
}

// markUnclaimedLocked adds the history to the checkpoints that the client has not resubscribed to.
func (h *Holder) markUnclaimedLocked(now time.Time) {
	if !h.expectsHistoryLocked() || now.Sub(h.resubscribeUntil) < unclaimedAfter {
		return
	}
	for subject, cp := range h.inherited {
		if !cp.AtHistoryStart {
			cp.includeHistory()
			h.store.putLocked(h.inherited, subject, cp)
			h.entry.dirty = true
		}
	}
}
