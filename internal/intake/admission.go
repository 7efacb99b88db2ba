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
	return rawSubmission{target: w.target, reply: w.bytes[:w.replyEnd], header: w.bytes[w.replyEnd:w.headerEnd], data: w.bytes[w.headerEnd:]}
}

// admit reports whether r may be dispatched now. Otherwise r has been added to the backlog,
// rejected or dropped.
func (in *receiver) admit(r *rawSubmission) bool {
	s := in.service
	if in.backlog.Len() == 0 && s.window.Open() {
		return true
	}
	now := time.Now()
	conversation := string(r.conversation)
	isStatus := r.ingest != ""
	light := !isStatus || in.isLight(r, now)
	if !in.backlog.Has(conversation) && (!isStatus || light && s.window.OpenForLight()) {
		return true
	}
	// A publisher that gets no reply cannot retry, so it gets more space.
	canReply := len(r.reply) > 0
	used := in.backlog.Bytes()
	limit := s.opts.MaxPendingBytes
	if !canReply || light {
		used /= 2
	}
	if light {
		used -= used / 8
	}
	switch {
	case used > limit && canReply:
		s.reportRawLoss(r)
		s.rejecter.add(r.target, r.reply, s.beginDelay(r.conversation, r.category, r.data))
		s.overload.Report(1, 0, in.backlog.Longest)
		return false
	case used > limit:
		in.drop(r)
		return false
	}
	all := slices.Concat(r.reply, r.header, r.data)
	w := waitingSubmission{target: r.target, bytes: all, replyEnd: int32(len(r.reply)), headerEnd: int32(len(r.reply) + len(r.header))}
	w.check = s.hold(w.raw())
	w.delay = s.beginDelay(r.conversation, r.category, r.data)
	in.backlog.Push(conversation, &flow.Entry[waitingSubmission]{Value: w, Bytes: len(all) + waitingOverhead, Arrived: now, Light: light})
	if in.backlog.Len() == 1 {
		pause.Wake(in.wake)
	}
	in.backlogChanged()
	return false
}

// isLight reports whether the status's conversation or its publisher sends much less than others.
// A NATS message does not name its sender, but the reply subjects of one client share a prefix.
func (in *receiver) isLight(r *rawSubmission, now time.Time) bool {
	inbox := r.reply[:bytes.LastIndexByte(r.reply, '.')+1]
	lightPublisher := in.publishers.Add(unsafeString(inbox), r.cost(), now)
	return in.conversations.Add(string(r.conversation), r.cost(), now) || lightPublisher
}

// backlogChanged lets statuses that might otherwise be lost go ahead of delivery. Only
// those without a reply subject fill the backlog to 5/4 of the limit.
func (in *receiver) backlogChanged() {
	in.service.counts.waiting.Store(int64(in.backlog.Len()))
	in.service.window.IgnoreDelivery(in.closed || in.backlog.Bytes()/5 > in.service.opts.MaxPendingBytes/4)
}

// serveBacklog passes the backlog to the workers as the window opens. It returns when the receiver
// is closed and the backlog empty, or when Stop times out.
func (in *receiver) serveBacklog() {
	defer close(in.drained)
	for {
		in.mu.Lock()
		waiting := in.backlog.Len()
		closed := in.closed
		in.mu.Unlock()
		switch {
		case waiting == 0 && closed:
			return
		case waiting == 0:
			<-in.wake
		case in.service.tasks.Context().Err() != nil || !in.service.window.Wait(in.service.tasks.Context().Done(), nil, in.releaseTurn):
			in.service.opts.Logger.Error("stopped before the backlog was stored", "dropped", waiting)
			return
		}
	}
}

func (in *receiver) releaseTurn() {
	in.mu.Lock()
	defer in.mu.Unlock()
	now := time.Now()
	delayed := false
	in.backlog.Take(func(e *flow.Entry[waitingSubmission]) {
		r := e.Value.raw()
		r.check = e.Value.check
		delayed = delayed || now.Sub(e.Arrived) > flow.LongWait
		in.enqueue(r)
		e.Value.delay.end()
	})
	if delayed {
		in.service.overload.Report(0, 0, in.backlog.Longest)
	}
	in.backlogChanged()
}
