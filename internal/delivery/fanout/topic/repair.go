package topic

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// pendingItem is queued during gap recovery. It is a message, a further gap or a barrier.
type pendingItem struct {
	message *Message
	gap     *recovery.Gap
	done    chan struct{} // closed when the item is reached
}

// closeGapLocked records that no more statuses of the gap can be delivered. If retention has
// removed some, the position does not advance until that has been reported. order must be held.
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

// markCompleteLocked records that every status up to upTo has been delivered. It does nothing
// while a gap is being recovered or a truncation is unreported. order must be held.
func (t *Topic) markCompleteLocked(upTo uint64) {
	if !t.recovering && t.truncated == 0 {
		t.tracker.MarkComplete(upTo)
	}
}

// startRecoveryLocked queues w and starts gap recovery, unless it is already running. order
// must be held.
func (t *Topic) startRecoveryLocked(w pendingItem) {
	t.waiting = append(t.waiting, w)
	if !t.recovering {
		t.recovering = true
		t.shared.Go(t.recoverGaps)
	}
}

// recoverGaps fills gaps and delivers queued messages until the queue is empty.
func (t *Topic) recoverGaps() {
	for {
		t.order.Lock()
		g := t.nextGapLocked()
		if g == nil {
			t.recovering = false
			t.waiting = nil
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
		// Skip the statuses that the stream no longer has.
		t.closeGapLocked(g)
		t.promoteFollowersLocked()
		t.order.Unlock()
	}
}

// nextGapLocked processes queued items up to the next gap and returns it, or nil if there is
// none. order must be held.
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

// gapBefore returns the gap that m has revealed. It also requests a check after recovery,
// because other statuses may have been lost without a later one to reveal it.
func (t *Topic) gapBefore(m *Message) *recovery.Gap {
	t.needsCheck = true
	g := &recovery.Gap{Subject: m.Subject, Last: map[string]uint64{m.Subject: m.prev}}
	if m.isPrevAssumed {
		g.After = m.prev // unless it is still interrupted, a check has reported any truncation
		if before, wasInterrupted := t.upstream.InterruptedAfter(); wasInterrupted {
			g.After = min(before, m.prev)
		}
	}
	return g
}

// fillGap reads and delivers the missing statuses of the gap.
func (t *Topic) fillGap(g *recovery.Gap) error {
	shared := t.shared
	var replay recovery.Replay
	var failingSince time.Time // time of the first consecutive failure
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
		failures++
		if failures == 1 {
			failingSince = time.Now()
		}
		if shared.ShouldGiveUp(failingSince, failures) {
			return err
		}
		shared.Backoff(shared.Context.Done(), failures)
	}
}

// deliverMissing delivers the missing statuses in the page up to end. Later ones arrive live.
func (t *Topic) deliverMissing(page recovery.Page, end uint64) {
	t.order.Lock()
	defer t.order.Unlock()
	if page.Truncated != 0 {
		t.truncated = page.Truncated
		t.invalidateCacheLocked(max(end, t.tracker.Newest())) // the subjects of the removed statuses are unknown
	}
	for _, st := range page.Statuses {
		if st.Sequence <= end && t.tracker.IsMissing(st.Subject, st.Sequence) {
			m := storedMessage(st, t.tracker.Last(st.Subject))
			if t.skipIfDeletedLocked(m) {
				continue
			}
			t.advanceLocked(m)
			t.send(m)
			t.shared.Counters.Recovered.Add(1)
		}
	}
}

// fail ends every subscription of the topic, so that the gap does not go unnoticed. New
// subscriptions start after the gap.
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

// abandonGap removes and returns all members, and advances the topic past the gap and the
// queued items without delivering them.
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
	t.recovering = false
	t.waiting = nil
	t.needsCheck = false
	t.truncated = 0
	t.invalidateCacheLocked(t.tracker.Newest())
	return all
}
