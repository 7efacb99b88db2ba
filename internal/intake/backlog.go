package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/intake/admission"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

const (
	// waitingOverhead is about the memory that a waiting submission takes beyond its bytes.
	waitingOverhead = 192
	// pausePollInterval is how often a paused backlog checks whether it may continue.
	pausePollInterval = 20 * time.Millisecond
)

// throttle is the part of the receiver that holds submissions back while the window is full or the
// state is paused. It is guarded by receiver.mu.
type throttle struct {
	backlog                   flow.Backlog[heldStatus]
	waitingRequests           int // entries of the backlog with a reply subject
	conversations, publishers flow.Meter

	wake    chan struct{} // signaled when the backlog gets its first entry, or the receiver is closed
	drained chan struct{} // closed when serveBacklog has returned
}

// addToBacklog copies p. arrivedAt is compared with the time of a deletion, and is now if it is zero.
func (in *receiver) addToBacklog(p *ingest.Published, isLight bool, arrivedAt time.Time) {
	if arrivedAt.IsZero() {
		arrivedAt = time.Now()
	}
	waiting, _ := hold(p, nil)
	waiting.check = in.service.deps.Senders.HoldFrom()
	waiting.generation = in.service.deps.Directory.Generation(p.Conversation)
	waiting.delay = in.service.beginDelay(p.Conversation, p.Category, p.Data)
	in.backlog.Push(string(p.Conversation), &flow.Entry[heldStatus]{
		Value:   waiting,
		Bytes:   len(waiting.bytes) + waitingOverhead,
		Arrived: arrivedAt,
		Light:   isLight,
	})
	if canReply(p) {
		in.waitingRequests++
	}
	if in.backlog.Len() == 1 {
		pause.Wake(in.wake)
	}
	in.backlogChanged()
}

// countRemovalLocked is called for each entry that leaves the backlog.
func (in *receiver) countRemovalLocked(w *heldStatus) {
	if w.replyEnd > 0 {
		in.waitingRequests--
	}
}

// backlogChanged lets statuses that might otherwise be lost go ahead of delivery.
func (in *receiver) backlogChanged() {
	in.service.counts.waiting.Store(int64(in.backlog.Len()))
	isNearlyFull := in.backlog.Bytes() > in.service.limits.NearlyFull
	in.service.window.IgnoreDelivery(in.stop.hasBegun || in.closed || isNearlyFull)
}

// serveBacklog passes the backlog to the workers as the window opens. It returns when the receiver
// is closed and the backlog empty, or when Stop times out.
func (in *receiver) serveBacklog() {
	defer close(in.drained)
	ctx := in.service.tasks.Context()
	for {
		in.mu.Lock()
		waiting := in.backlog.Len()
		closed := in.closed
		in.updateForBacklogLocked()
		state := in.state
		in.mu.Unlock()
		switch {
		case waiting == 0 && closed:
			return
		case waiting == 0:
			<-in.wake
		case state == admission.CheckingDeletions && ctx.Err() == nil:
			if in.applyMissedDeletions(ctx) != nil {
				pause.For(ctx.Done(), pausePollInterval)
			}
		case state.IsPaused() && ctx.Err() == nil:
			pause.For(ctx.Done(), pausePollInterval)
		case ctx.Err() != nil || !in.service.window.Wait(ctx.Done(), nil, in.releaseTurn):
			in.service.opts.Logger.Error("stopped before the backlog was stored", "dropped", waiting)
			return
		}
	}
}

func (in *receiver) releaseTurn() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.updateForBacklogLocked()
	if in.state.IsPaused() {
		return
	}
	now := time.Now()
	in.activeAt = now
	delayed := false
	in.backlog.Take(func(e *flow.Entry[heldStatus]) {
		delayed = delayed || now.Sub(e.Arrived) > flow.LongWait
		in.countRemovalLocked(&e.Value)
		in.releaseLocked(e)
	})
	if delayed && now.Sub(in.resumedAt) > flow.LongWait {
		in.service.overload.Report(0, 0, in.backlog.Longest)
	}
	in.backlogChanged()
}

// releaseLocked passes an entry to its worker. A window that stays closed hides a stall from the state
// machine, so the deletions may be unchecked. Without a stall, a new generation proves nothing: a
// partitioned node also keeps statuses that were sent after the id was reused.
func (in *receiver) releaseLocked(e *flow.Entry[heldStatus]) {
	s := in.service
	held := &e.Value
	defer held.delay.end()
	if s.wasStalledSince(e.Arrived) && s.wasDeleted(held) {
		s.reject(held.published(), ingest.Deleted(held.Conversation, held.published().Data))
		return
	}
	in.enqueueLocked(held.published(), held.check)
}
