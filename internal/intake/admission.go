package intake

import (
	"bytes"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// waitingOverhead is about the memory that a waiting submission takes beyond its bytes.
const waitingOverhead = 192

// admission is the part of the receiver that holds submissions back while the window is full. It is
// guarded by receiver.mu.
type admission struct {
	backlog                   flow.Backlog[waitingSubmission]
	waitingRequests           int // entries of the backlog with a reply subject
	conversations, publishers flow.Meter

	wake    chan struct{} // signaled when the backlog gets its first entry, or the receiver is closed
	drained chan struct{} // closed when serveBacklog has returned
}

// waitingSubmission is a compact copy of a rawSubmission.
type waitingSubmission struct {
	*target
	bytes               []byte // reply, header and data
	replyEnd, headerEnd int32
	check               senderCheck
	delay               delay
}

func (w *waitingSubmission) raw() rawSubmission {
	return rawSubmission{
		target: w.target,
		reply:  w.bytes[:w.replyEnd],
		header: w.bytes[w.replyEnd:w.headerEnd],
		data:   w.bytes[w.headerEnd:],
	}
}

// admit reports whether r may be dispatched now. Otherwise r has been added to the backlog,
// rejected or dropped.
func (in *receiver) admit(r *rawSubmission) bool {
	if in.stopping && r.canReply() {
		in.service.reject(r, errStopping)
		return false
	}
	in.detectOutageLocked(r)
	if in.outage.cause != nil {
		return in.admitDuringOutageLocked(r)
	}
	if in.backlog.Len() == 0 && in.service.window.Open() {
		return true
	}
	now := time.Now()
	isLight := true
	if r.isStatus() {
		isLight = in.meter(r, now)
	}
	if in.mayOvertake(r, isLight) {
		return true
	}
	switch {
	case in.hasSpace(r, isLight):
		in.addToBacklog(r, isLight, now)
	case r.canReply():
		in.rejectOverload(r)
	default:
		in.drop(r)
	}
	return false
}

// mayOvertake reports whether r may go ahead of the backlog of other conversations.
func (in *receiver) mayOvertake(r *rawSubmission, isLight bool) bool {
	if in.backlog.Has(string(r.conversation)) {
		return false
	}
	if !r.isStatus() {
		return true
	}
	return isLight && in.service.window.OpenForLight()
}

// hasSpace reports whether the backlog can take r. A light submission gets more space, and so does
// one whose publisher gets no reply and therefore cannot retry.
func (in *receiver) hasSpace(r *rawSubmission, isLight bool) bool {
	used := in.backlog.Bytes()
	if !r.canReply() || isLight {
		used /= 2
	}
	if isLight {
		used -= used / 8
	}
	return used <= in.service.opts.MaxPendingBytes
}

func (in *receiver) addToBacklog(r *rawSubmission, isLight bool, now time.Time) {
	waiting := waitingSubmission{
		target:    r.target,
		bytes:     slices.Concat(r.reply, r.header, r.data),
		replyEnd:  int32(len(r.reply)),
		headerEnd: int32(len(r.reply) + len(r.header)),
	}
	waiting.check = in.service.hold(waiting.raw())
	waiting.delay = in.service.beginDelay(r.conversation, r.category, r.data)
	in.backlog.Push(string(r.conversation), &flow.Entry[waitingSubmission]{
		Value:   waiting,
		Bytes:   len(waiting.bytes) + waitingOverhead,
		Arrived: now,
		Light:   isLight,
	})
	if r.canReply() {
		in.waitingRequests++
	}
	if in.backlog.Len() == 1 {
		pause.Wake(in.wake)
	}
	in.backlogChanged()
}

// countRemovalLocked is called for each entry that leaves the backlog.
func (in *receiver) countRemovalLocked(w *waitingSubmission) {
	if w.replyEnd > 0 {
		in.waitingRequests--
	}
}

func (in *receiver) rejectOverload(r *rawSubmission) {
	s := in.service
	s.reportRawLoss(r)
	s.rejecter.add(r.target, r.reply, s.beginDelay(r.conversation, r.category, r.data))
	s.overload.Report(1, 0, in.backlog.Longest)
}

// meter counts a status. It is light if its conversation or its publisher sends much less than others.
// A NATS message does not name its sender, but the reply subjects of one client share a prefix.
func (in *receiver) meter(r *rawSubmission, now time.Time) (isLight bool) {
	inbox := r.reply[:bytes.LastIndexByte(r.reply, '.')+1]
	lightPublisher := in.publishers.Add(unsafeString(inbox), r.cost(), now)
	lightConversation := in.conversations.Add(string(r.conversation), r.cost(), now)
	return lightConversation || lightPublisher
}

// backlogChanged lets statuses that might otherwise be lost go ahead of delivery. Only
// those without a reply subject fill the backlog to 5/4 of the limit.
func (in *receiver) backlogChanged() {
	in.service.counts.waiting.Store(int64(in.backlog.Len()))
	isNearlyFull := in.backlog.Bytes()/5 > in.service.opts.MaxPendingBytes/4
	in.service.window.IgnoreDelivery(in.stopping || in.closed || isNearlyFull)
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
	in.backlog.Take(func(e *flow.Entry[waitingSubmission]) {
		r := e.Value.raw()
		r.check = e.Value.check
		delayed = delayed || now.Sub(e.Arrived) > flow.LongWait
		in.countRemovalLocked(&e.Value)
		in.enqueue(r)
		e.Value.delay.end()
	})
	if delayed && now.Sub(in.outage.endedAt) > flow.LongWait {
		in.service.overload.Report(0, 0, in.backlog.Longest)
	}
	in.backlogChanged()
}
