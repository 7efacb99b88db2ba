package topic

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// waiter is what waits while a topic is mended: a message, a gap, or somebody who
// wants to know when it is its turn.
type waiter struct {
	message *Message
	gap     *recovery.Gap
	done    chan struct{} // to be closed
}

// settleLocked notes that nothing of the gap is left to be had. What retention has
// taken is not handed over before somebody was told; order is held.
func (t *Topic) settleLocked(g *recovery.Gap) {
	for subject, seq := range g.Last {
		switch {
		case !t.at.Behind(subject, seq):
			continue
		case t.truncated != 0:
			t.at.Pass(subject, seq)
		default:
			t.at.Settle(subject, seq)
		}
		t.skipLocked(subject, seq)
	}
	if t.truncated == 0 {
		t.at.Known(g.UpTo)
	}
}

// knownLocked notes that nothing up to the sequence is to come any more. While a gap
// is mended, or is still to be told, something is: that it is gone; order is held.
func (t *Topic) knownLocked(upTo uint64) {
	if !t.mending && t.truncated == 0 {
		t.at.Known(upTo)
	}
}

// mendLocked begins to mend, unless that is under way; order is held.
func (t *Topic) mendLocked(w waiter) {
	t.waiting = append(t.waiting, w)
	if !t.mending {
		t.mending = true
		t.shared.Begin(t.mend)
	}
}

// mend fetches what is missing, and lets pass what waits, until the end.
func (t *Topic) mend() {
	for {
		t.order.Lock()
		g := t.nextGapLocked()
		if g == nil {
			t.mending, t.waiting = false, nil
			lost := t.lost
			t.lost = false
			t.order.Unlock()
			if lost {
				t.upstream.CheckSoon()
			}
			return
		}
		t.order.Unlock()

		if err := t.fill(g); err != nil {
			t.fail(g, err)
			return
		}

		t.order.Lock()
		// What the stream no longer has cannot be had: go on behind it.
		t.settleLocked(g)
		t.knownFurtherLocked()
		t.order.Unlock()
	}
}

// nextGapLocked lets pass what waits, up to the next gap; order is held.
func (t *Topic) nextGapLocked() *recovery.Gap {
	for len(t.waiting) > 0 {
		w := t.waiting[0]
		if m := w.message; m != nil && m.Sequence > 0 && t.at.See(m.Subject, m.Sequence, m.prev) == recovery.Mend {
			return t.holeBefore(m)
		}
		t.waiting = t.waiting[1:]
		switch {
		case w.gap != nil:
			return w.gap
		case w.done != nil:
			close(w.done)
		case t.passesLocked(w.message):
			t.send(w.message)
		}
	}
	return nil
}

// holeBefore is the gap that m has shown. Where one status was lost others may be
// too, that no later one shows: so the stream is asked when this one is mended.
func (t *Topic) holeBefore(m *Message) *recovery.Gap {
	t.lost = true
	return &recovery.Gap{Subject: m.Subject, Last: map[string]uint64{m.Subject: m.prev}}
}

// fill delivers what is missing in the gap.
func (t *Topic) fill(g *recovery.Gap) error {
	shared := t.shared
	var reading recovery.Replay
	var since time.Time // the first failure in a row
	for failures := 0; ; {
		t.order.Lock()
		place, open := g.Place(t.at)
		t.order.Unlock()
		if !open {
			return nil
		}
		if reading == nil {
			reading = shared.Repair.Mend(g.Subject, place)
		}
		ctx, cancel := context.WithTimeout(shared.Context, shared.RepairTimeout)
		piece, err := reading.Next(ctx)
		cancel()
		if err == nil {
			t.deliverMissing(piece, g.End())
			if piece.UpTo >= g.End() {
				return nil
			}
			failures = 0
			if !piece.Done {
				continue
			}
			err = recovery.ErrBehind
		}
		reading = nil
		if failures++; failures == 1 {
			since = time.Now()
		}
		if shared.GivesUp(since, failures) {
			return err
		}
		shared.Rest(shared.Context.Done(), failures)
	}
}

// deliverMissing delivers what was fetched and did not come, up to the end of the
// gap: what is behind it comes by itself.
func (t *Topic) deliverMissing(piece recovery.Piece, end uint64) {
	t.order.Lock()
	defer t.order.Unlock()
	if piece.Truncated != 0 {
		t.truncated = piece.Truncated
		t.forgetLocked(max(end, t.at.Newest())) // nobody knows of which subject it was
	}
	for _, st := range piece.Statuses {
		if st.Sequence <= end && t.at.Behind(st.Subject, st.Sequence) {
			m := storedMessage(st, t.at.Last(st.Subject))
			t.advanceLocked(m)
			t.send(m)
			t.shared.Counts.Mended.Add(1)
		}
	}
}

// fail ends every subscription of the topic: a gap must not stay hidden. Who
// subscribes from now on begins behind it.
func (t *Topic) fail(g *recovery.Gap, err error) {
	shared := t.shared
	if shared.Context.Err() != nil {
		return
	}
	shared.Counts.Failed.Add(1)
	shared.Logger.Error("failed to recover sequence gap", "subject", g.Subject, "error", err)
	reason := fmt.Sprintf("statuses of %q are missing and could not be fetched: subscribe again and read the history", g.Subject)
	for _, s := range t.giveUp(g) {
		t.upstream.Leave()
		s.unread = true
		s.end(reason)
	}
}

// giveUp takes everybody out, and notes that the gap and what waits behind it is
// not delivered any more.
func (t *Topic) giveUp(g *recovery.Gap) []*Subscription {
	t.order.Lock()
	defer t.order.Unlock()
	all := t.clear()
	t.settleLocked(g)
	for _, w := range t.waiting {
		switch {
		case w.gap != nil:
			t.settleLocked(w.gap)
		case w.done != nil:
			close(w.done)
		case w.message.Sequence > 0:
			t.at.Settle(w.message.Subject, w.message.Sequence)
		}
	}
	t.mending, t.waiting, t.lost, t.truncated = false, nil, false, 0
	t.forgetLocked(t.at.Newest())
	return all
}
