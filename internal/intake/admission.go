package intake

import (
	"bytes"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/borrow"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// waitingOverhead is about the memory that a waiting submission takes beyond its bytes.
const waitingOverhead = 192

// admission is the part of the receiver that holds submissions back while the window is full. It is
// guarded by receiver.mu.
type admission struct {
	backlog                   flow.Backlog[heldStatus]
	waitingRequests           int // entries of the backlog with a reply subject
	conversations, publishers flow.Meter

	wake    chan struct{} // signaled when the backlog gets its first entry, or the receiver is closed
	drained chan struct{} // closed when serveBacklog has returned
}

// admit reports whether p may be dispatched now. Otherwise p has been added to the backlog,
// rejected or dropped.
func (in *receiver) admit(p *ingest.Published) bool {
	if in.stop.hasBegun && canReply(p) {
		in.turnAwayLocked(p)
		return false
	}
	if stalledAt := in.service.opts.StalledAt(); !stalledAt.IsZero() {
		in.admitAfterStallLocked(p, stalledAt)
		return false
	}
	in.detectOutageLocked(p)
	if in.outage.cause != nil {
		return in.admitDuringOutageLocked(p)
	}
	if in.backlog.Len() == 0 && in.service.window.Open() {
		return true
	}
	now := time.Now()
	isLight := true
	if isStatus(p.Target) {
		isLight = in.meter(p, now)
	}
	if in.mayOvertake(p, isLight) {
		return true
	}
	switch {
	case in.hasSpace(p, isLight):
		in.addToBacklog(p, isLight, now)
	case canReply(p):
		in.rejectOverload(p)
	default:
		in.dropLocked(p)
	}
	return false
}

// mayOvertake reports whether p may go ahead of the backlog of other conversations.
func (in *receiver) mayOvertake(p *ingest.Published, isLight bool) bool {
	if in.backlog.Has(string(p.Conversation)) {
		return false
	}
	if !isStatus(p.Target) {
		return true
	}
	return isLight && in.service.window.OpenForLight()
}

// hasSpace reports whether the backlog can take p.
func (in *receiver) hasSpace(p *ingest.Published, isLight bool) bool {
	used := in.backlog.Bytes()
	switch limits := in.service.limits; {
	case isLight:
		return used <= limits.light
	case canReply(p):
		return used <= limits.retryable
	default:
		return used <= limits.droppable
	}
}

func (in *receiver) addToBacklog(p *ingest.Published, isLight bool, now time.Time) {
	waiting, _ := hold(p, nil)
	waiting.check = in.service.newSenderCheck(waiting.published())
	waiting.delay = in.service.beginDelay(p.Conversation, p.Category, p.Data)
	in.backlog.Push(string(p.Conversation), &flow.Entry[heldStatus]{
		Value:   waiting,
		Bytes:   len(waiting.bytes) + waitingOverhead,
		Arrived: now,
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

func (in *receiver) rejectOverload(p *ingest.Published) {
	s := in.service
	s.reportLoss(p, errOverloaded)
	s.rejecter.add(p.Target, p.Reply, s.beginDelay(p.Conversation, p.Category, p.Data))
	s.overload.Report(1, 0, in.backlog.Longest)
}

// meter counts a status. It is light if its conversation or its publisher sends much less than others.
// A NATS message does not name its sender, but the reply subjects of one client share a prefix.
func (in *receiver) meter(p *ingest.Published, now time.Time) (isLight bool) {
	inbox := p.Reply[:bytes.LastIndexByte(p.Reply, '.')+1]
	lightPublisher := in.publishers.Add(borrow.String(inbox), costOf(p), now)
	lightConversation := in.conversations.Add(string(p.Conversation), costOf(p), now)
	return lightConversation || lightPublisher
}

// backlogChanged lets statuses that might otherwise be lost go ahead of delivery.
func (in *receiver) backlogChanged() {
	in.service.counts.waiting.Store(int64(in.backlog.Len()))
	isNearlyFull := in.backlog.Bytes() > in.service.limits.nearlyFull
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
		paused := in.isPausedLocked()
		in.mu.Unlock()
		switch {
		case waiting == 0 && closed:
			return
		case waiting == 0:
			<-in.wake
		case paused && ctx.Err() == nil:
			in.waitDuringOutage(ctx)
		case ctx.Err() != nil || !in.service.window.Wait(ctx.Done(), nil, in.releaseTurn):
			in.service.opts.Logger.Error("stopped before the backlog was stored", "dropped", waiting)
			return
		}
	}
}

func (in *receiver) releaseTurn() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.isPausedLocked() {
		return
	}
	now := time.Now()
	in.activeAt = now
	delayed := false
	in.backlog.Take(func(e *flow.Entry[heldStatus]) {
		delayed = delayed || now.Sub(e.Arrived) > flow.LongWait
		in.countRemovalLocked(&e.Value)
		in.enqueueLocked(e.Value.published(), e.Value.check)
		e.Value.delay.end()
	})
	if delayed && now.Sub(in.outage.endedAt) > flow.LongWait {
		in.service.overload.Report(0, 0, in.backlog.Longest)
	}
	in.backlogChanged()
}
