package checkpoint

import "time"

// A client that is offline cannot send its UNSUB, so the checkpoint of a closed view stays. A later SUB
// to that subject may repeat the old subscription, which needs what it has missed. It may also belong
// to a new view, which needs the history. The SUB does not say which (ADR 0053), so it gets:
//
//	right after the login, without a new id   what was missed
//	otherwise, within Options.Keep            the marked history before the checkpoint, and what was missed
//	later                                     the marked history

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

// TakeFor is Take for a SUB that may be a new subscription. id is as in Checkpoint.HighestID, and
// receivedAt is when the server began to handle the SUB.
func (h *Holder) TakeFor(subject string, id uint32, receivedAt time.Time) (_ Checkpoint, ok bool) {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	cp, ok := h.takeLocked(subject)
	if !ok || !h.expectsHistoryLocked() {
		return cp, ok
	}
	delay := receivedAt.Sub(h.resubscribeUntil)
	hasNewID := cp.HighestID != 0 && id > cp.HighestID
	switch {
	case delay > h.store.opts.Keep:
		h.store.deleteLocked(h.resuming, subject)
		return Checkpoint{}, false
	case delay > 0 || hasNewID:
		cp.includeHistory()
	}
	return cp, true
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
