package topic

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// waiter is what waits while a topic is mended: a message, a gap, or somebody who
// wants to know when it is its turn.
type pendingItem struct {
	message *Message
	gap     *recovery.Gap
	done    chan struct{} // to be closed
}

// settleLocked notes that nothing of the gap is left to be had. What retention has
// taken is not handed over before somebody was told; order is held.
func (t *Topic) closeGapLocked(g *recovery.Gap) {
	for subject, seq := range g.Last {
		switch {
		case !t.tracker.IsMissing(subject, seq):
			continue
		case t.truncated != 0:
			t.tracker.Accept(subject, seq)
		default:
			t.tracker.SkipTo(subject, seq)
		}
		t.skipCacheLocked(subject, seq)
	}
	if t.truncated == 0 {
		t.tracker.MarkComplete(g.UpTo)
	}
}

// knownLocked notes that nothing up to the sequence is to come any more. While a gap
// is mended, or is still to be told, something is: that it is gone; order is held.
func (t *Topic) markCompleteLocked(upTo uint64) {
	if !t.recovering && t.truncated == 0 {
		t.tracker.MarkComplete(upTo)
	}
}

// mendLocked begins to mend, unless that is under way; order is held.
func (t *Topic) startRecoveryLocked(w pendingItem) {
	t.waiting = append(t.waiting, w)
	if !t.recovering {
		t.recovering = true
		t.shared.Go(t.recoverGaps)
	}
}

// mend fetches what is missing, and lets pass what waits, until the end.
func (t *Topic) recoverGaps() {
	for {
		t.order.Lock()
		g := t.nextGapLocked()
		if g == nil {
			t.recovering, t.waiting = false, nil
			needsCheck := t.needsCheck
			t.needsCheck = false
			t.order.Unlock()
			if needsCheck {
				t.upstream.CheckSoon()
			}
			return
		}
		t.order.Unlock()

		if err := t.fillGap(g); err != nil {
			t.fail(g, err)
			return
		}

		t.order.Lock()
		// What the stream no longer has cannot be had: go on behind it.
		t.closeGapLocked(g)
		t.promoteFollowersLocked()
		t.order.Unlock()
	}
}

// nextGapLocked lets pass what waits, up to the next gap; order is held.
func (t *Topic) nextGapLocked() *recovery.Gap {
	for len(t.waiting) > 0 {
		w := t.waiting[0]
		if m := w.message; m != nil && m.Sequence > 0 && t.tracker.Classify(m.Subject, m.Sequence, m.prev) == recovery.Recover {
			return t.gapBefore(m)
		}
		t.waiting = t.waiting[1:]
		switch {
		case w.gap != nil:
			return w.gap
		case w.done != nil:
			close(w.done)
		case t.acceptLocked(w.message):
			t.send(w.message)
		}
	}
	return nil
}

// holeBefore is the gap that m has shown. Where one status was lost others may be
// too, that no later one shows: so the stream is asked when this one is mended.
func (t *Topic) gapBefore(m *Message) *recovery.Gap {
	t.needsCheck = true
	return &recovery.Gap{Subject: m.Subject, Last: map[string]uint64{m.Subject: m.prev}}
}

// fill delivers what is missing in the gap.
func (t *Topic) fillGap(g *recovery.Gap) error {
	shared := t.shared
	var replay recovery.Replay
	var failingSince time.Time // the first failure in a row
	for failures := 0; ; {
		t.order.Lock()
		pos, hasMissing := g.ReadPosition(t.tracker)
		t.order.Unlock()
		if !hasMissing {
			return nil
		}
		if replay == nil {
			replay = shared.Reader.RecoverGap(g.Subject, pos)
		}
		ctx, cancel := context.WithTimeout(shared.Context, shared.RepairTimeout)
		page, err := replay.Next(ctx)
		cancel()
		if err == nil {
			t.deliverMissing(page, g.End())
			if page.UpTo >= g.End() {
				return nil
			}
			failures = 0
			if !page.Done {
				continue
			}
			err = recovery.ErrReplicaBehind
		}
		replay = nil
		if failures++; failures == 1 {
			failingSince = time.Now()
		}
		if shared.ShouldGiveUp(failingSince, failures) {
			return err
		}
		shared.Backoff(shared.Context.Done(), failures)
	}
}

// deliverMissing delivers what was fetched and did not come, up to the end of the
// gap: what is behind it comes by itself.
func (t *Topic) deliverMissing(page recovery.Page, end uint64) {
	t.order.Lock()
	defer t.order.Unlock()
	if page.Truncated != 0 {
		t.truncated = page.Truncated
		t.invalidateCacheLocked(max(end, t.tracker.Newest())) // nobody knows of which subject it was
	}
	for _, st := range page.Statuses {
		if st.Sequence <= end && t.tracker.IsMissing(st.Subject, st.Sequence) {
			m := storedMessage(st, t.tracker.Last(st.Subject))
			t.advanceLocked(m)
			t.send(m)
			t.shared.Counters.Recovered.Add(1)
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
	shared.Counters.Failed.Add(1)
	shared.Logger.Error("failed to recover sequence gap", "subject", g.Subject, "error", err)
	reason := fmt.Sprintf("statuses of %q are missing and could not be fetched: subscribe again and read the history", g.Subject)
	for _, s := range t.abandonGap(g) {
		t.upstream.Leave()
		s.readFailed = true
		s.end(reason)
	}
}

// giveUp takes everybody out, and notes that the gap and what waits behind it is
// not delivered any more.
func (t *Topic) abandonGap(g *recovery.Gap) []*Subscription {
	t.order.Lock()
	defer t.order.Unlock()
	all := t.clear()
	t.closeGapLocked(g)
	for _, w := range t.waiting {
		switch {
		case w.gap != nil:
			t.closeGapLocked(w.gap)
		case w.done != nil:
			close(w.done)
		case w.message.Sequence > 0:
			t.tracker.SkipTo(w.message.Subject, w.message.Sequence)
		}
	}
	t.recovering, t.waiting, t.needsCheck, t.truncated = false, nil, false, 0
	t.invalidateCacheLocked(t.tracker.Newest())
	return all
}
