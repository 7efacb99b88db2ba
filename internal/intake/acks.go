package intake

import (
	"bytes"
	"encoding/json"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// At most maxBursts calls of StoreInOrder with more than smallBurst statuses may wait for the stream
// at a time. JetStream drops messages when its input queue is full, which would leave a gap in
// a burst.
const (
	maxBursts  = 16
	smallBurst = 4
)

var errUnacknowledged = status.ErrUnavailable.Withf("the status may not be stored, because the stream did not reply: publish again with the same id")

// ackRouter passes replies to publishers in this process, and observes those on a detour.
// It is safe for concurrent use.
type ackRouter struct {
	local   replysubject.Inbox // each waiter is a call
	detours replysubject.Inbox
	// observe gets the outcome of each detour.
	observe func(number uint64, outcome ingest.Outcome)
	subs    []*nats.Subscription
	bursts  chan struct{} // semaphore for waiters with more than smallBurst statuses

	outMu sync.Mutex // guards out
	out   *inproc.Writer

	mu      sync.Mutex // guards the fields below and the waiters' fields
	lastID  uint64
	waiters map[uint64]*waiter
}

type waiter struct {
	id        uint64
	outcomes  []ingest.Outcome
	remaining int
	hasSlot   bool          // in ackRouter.bursts
	done      chan struct{} // closed when remaining is 0
}

func newAckRouter(nc *nats.Conn) *ackRouter {
	return &ackRouter{
		local:   replysubject.Inbox(nc.NewInbox()),
		detours: replysubject.Inbox(nc.NewInbox()),
		bursts:  make(chan struct{}, maxBursts),
		waiters: map[uint64]*waiter{},
	}
}

// start subscribes. The connection's read loop wakes the waiters itself, which saves a hand-off
// per request. Relaying may block, so it has its own goroutine.
func (a *ackRouter) start(nc *nats.Conn) error {
	own, err := inproc.Subscribe(nc, a.local.All(), "", inproc.Handler{Message: func(m *inproc.Msg) {
		a.deliver(textenc.BorrowString(m.Subject), m.Data)
	}})
	if err != nil {
		return err
	}
	redirected, err := nc.Subscribe(a.detours.All(), func(m *nats.Msg) { a.deliver(m.Subject, m.Data) })
	if err != nil {
		_ = own.Unsubscribe()
		return err
	}
	a.subs = []*nats.Subscription{own, redirected}
	return nil
}

func (a *ackRouter) stop() {
	for _, sub := range a.subs {
		_ = sub.Unsubscribe()
	}
}

// register adds a waiter for n statuses, which the caller must pass to finish. It returns nil
// if no burst slot becomes free before the timeout.
func (a *ackRouter) register(n int, needsSlot bool, timeout <-chan time.Time) *waiter {
	if needsSlot {
		select {
		case a.bursts <- struct{}{}:
		case <-timeout:
			return nil
		}
	}
	w := &waiter{outcomes: make([]ingest.Outcome, n), remaining: n, hasSlot: needsSlot, done: make(chan struct{})}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastID++
	w.id = a.lastID
	a.waiters[w.id] = w
	return w
}

// deliver records a reply. It reports whether the subject is in one of this router's inboxes, and
// retains neither argument.
func (a *ackRouter) deliver(subject string, reply []byte) bool {
	if detour, ok := a.detours.ParseDetour(subject); ok {
		a.relay(detour, reply)
		return true
	}
	return a.local.ReadReplies(subject, reply, a.record)
}

func (a *ackRouter) record(id uint64, i int, reply []byte) {
	outcome := parseOutcome(reply)
	a.mu.Lock()
	defer a.mu.Unlock()
	if w := a.waiters[id]; w != nil && i < len(w.outcomes) {
		w.setOutcome(i, outcome)
	}
}

// relay passes a reply to its publisher, however late it is, and then to its observer.
func (a *ackRouter) relay(detour replysubject.Detour, reply []byte) {
	publisher := detour.Publisher
	if len(reply) == 0 { // no responders
		reply = errUnacknowledged.Response()
	}
	isLocal := a.deliver(publisher, reply)
	if !isLocal && publisher != "" && isAllowedReplySubject(publisher) {
		a.outMu.Lock()
		// Data in the buffer of nats.go would put the forwarders on its slower path.
		if a.out.Publish(publisher, "", nil, reply) == nil {
			_ = a.out.Flush() // if this fails, the service retries
		}
		a.outMu.Unlock()
	}
	a.observe(detour.Number, parseOutcome(reply))
}

func (a *ackRouter) fail(w *waiter, i int, err *status.Error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w.setOutcome(i, ingest.Outcome{Err: err})
}

// failFrom fails the statuses from index i onward that have no outcome yet.
func (a *ackRouter) failFrom(w *waiter, i int, err *status.Error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for ; i < len(w.outcomes); i++ {
		w.setOutcome(i, ingest.Outcome{Err: err})
	}
}

// finish unregisters the waiter and returns its outcomes.
func (a *ackRouter) finish(w *waiter) []ingest.Outcome {
	a.failFrom(w, 0, errUnacknowledged)
	a.mu.Lock()
	delete(a.waiters, w.id)
	a.mu.Unlock()
	if w.hasSlot {
		<-a.bursts
	}
	return w.outcomes
}

// setOutcome records the outcome of status i, unless it already has one.
func (w *waiter) setOutcome(i int, o ingest.Outcome) {
	if w.outcomes[i] != (ingest.Outcome{}) {
		return
	}
	w.outcomes[i] = o
	w.remaining--
	if w.remaining == 0 {
		close(w.done)
	}
}

// parseOutcome parses JetStream's reply. An empty reply means that the stream has no
// responders.
func parseOutcome(reply []byte) ingest.Outcome {
	if ack, ok := parseUsualAck(reply); ok {
		return ingest.Outcome{Ack: ack}
	}
	var r runop.PublishReply
	switch err := json.Unmarshal(reply, &r); {
	case err == nil && r.Error != nil:
		return ingest.Outcome{Err: r.Error}
	case err != nil || r.Sequence == 0:
		return ingest.Outcome{Err: errUnacknowledged}
	}
	return ingest.Outcome{Ack: ingest.Ack{
		Sequence:        r.Sequence,
		Duplicate:       r.Duplicate,
		Unjoined:        r.Unjoined(),
		CancelRequested: r.CancelRequested,
		FlushMillis:     r.FlushMillis,
	}}
}

// parseUsualAck saves the cost of a JSON decoder.
func parseUsualAck(reply []byte) (ack ingest.Ack, ok bool) {
	rest, ok := bytes.CutPrefix(reply, []byte(`{"stream":"STATUS","seq":`))
	if !ok {
		return ack, false
	}
	sequence, millis, isPaced := bytes.Cut(bytes.TrimSuffix(rest, []byte("}")), []byte(`,"flush_ms":`))
	var err error
	ack.Sequence, err = strconv.ParseUint(string(sequence), 10, 64)
	if err == nil && isPaced {
		ack.FlushMillis, err = strconv.Atoi(string(millis))
	}
	return ack, err == nil && ack.Sequence > 0
}
