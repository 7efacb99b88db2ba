package intake

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/status"
)

// maxTransitBytes is far more than the window admits while the stream replies. Above it, plain statuses
// wait in the backlog, and requests are rejected.
const maxTransitBytes = 32 << 20

// transit knows which statuses are stored, because the stream replies to it. It acknowledges a request
// once that is on disk, and keeps a plain status until it can forget or repeat it. See ADR 0066. It is
// safe for concurrent use.
type transit struct {
	service   *Service
	inbox     replysubject.Inbox
	sub       *nats.Subscription
	committer *committer
	tasks     lifecycle.Group // outlives the workers
	idPrefix  string          // of the generated message ids

	bytes     atomic.Int64  // of all passages, and of the committer's replies
	hasReady  chan struct{} // wakes sendReady
	hasWork   chan struct{} // wakes watch
	sendingMu sync.Mutex    // held while sendReady has unflushed statuses; taken before mu

	mu         sync.Mutex // guards the fields below, the lanes and the passages
	lanes      map[status.ConversationID]*lane
	ready      []*lane             // taken for sendReady
	sent       map[uint64]*passage // by token, until they are settled
	lastNumber uint64
	lastWrite  uint64
	freeTokens []uint64
	spareLanes []*lane
	spare      []*passage
	afterwards []func() // for unlock
}

func newTransit(s *Service) *transit {
	t := &transit{
		service:  s,
		inbox:    replysubject.Inbox(s.nc.NewInbox()),
		idPrefix: nuid.Next(),
		hasReady: make(chan struct{}, 1),
		hasWork:  make(chan struct{}, 1),
		lanes:    map[status.ConversationID]*lane{},
		sent:     map[uint64]*passage{},
	}
	t.committer = newCommitter(s, &t.bytes)
	return t
}

func (t *transit) start() (err error) {
	t.sub, err = inproc.Subscribe(t.service.nc, t.inbox.All(), "", inproc.Handler{Message: t.handleReply, Idle: t.committer.wake})
	if err != nil {
		return err
	}
	t.tasks.Go(func() { t.committer.run(t.tasks.Context()) })
	t.tasks.Go(t.sendReady)
	t.tasks.Go(t.watch)
	return nil
}

func (t *transit) stop() {
	_ = t.sub.Unsubscribe()
	t.tasks.Stop()
}

// unlock releases mu, and then runs what must not run under it.
func (t *transit) unlock() {
	tasks := t.afterwards
	t.afterwards = nil
	t.mu.Unlock()
	for _, task := range tasks {
		task()
	}
}

func (t *transit) isFull() bool { return t.bytes.Load() > maxTransitBytes }

// mustQueue reports whether a NATS status has to wait for earlier ones of its conversation.
func (t *transit) mustQueue(f *forwarder, c status.ConversationID, isForRuns bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lanes[c]
	return l != nil && (isForRuns || !l.isOpenFor(f))
}

// enqueue keeps a NATS status for sendReady, which gets it after f is flushed.
func (t *transit) enqueue(f *forwarder, o *offer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.laneLocked(f, o.valid.Conversation)
	l.isOpen = false
	p := t.keepLocked(l, o)
	p.namesRun = o.isForRuns && o.valid.NamesRun()
	p.isForRuns = o.isForRuns || l.runStatuses > 0 // the direct way would overtake those
	p.isKept = p.isKept && (!p.isForRuns || t.service.opts.Clustered)
	if p.namesRun {
		l.runStatuses++
	}
	l.queue = append(l.queue, p)
}

// keepSent keeps a plain status that f is about to send. The result is valid until f is flushed.
func (t *transit) keepSent(f *forwarder, o *offer) *passage {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.laneLocked(f, o.valid.Conversation)
	p := t.keepLocked(l, o)
	l.flight = append(l.flight, p)
	l.isOpen = !t.isLink(p) // a chain's length must be known when it is sent
	t.noteSentLocked(p, p.arrivedAt)
	return p
}

// expect notes a request that is about to be sent. Its publisher can repeat it, so only its reply subject is kept.
func (t *transit) expect(o *offer) (token uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.newPassageLocked(&ingest.Published{Reply: o.valid.Reply}, o.observers)
	t.noteSentLocked(p, p.arrivedAt)
	return p.token
}

// withdraw undoes expect for a request that was not sent. The caller tells its publisher.
func (t *transit) withdraw(token uint64, refusal *status.Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.sent[token]; p != nil {
		t.settleLocked(p, ingest.Outcome{Err: refusal})
	}
}

// keepLocked copies a NATS status.
func (t *transit) keepLocked(l *lane, o *offer) *passage {
	s := t.service
	valid := o.valid
	p := t.newPassageLocked(&ingest.Published{Target: o.published.Target, Reply: o.published.Reply, Header: o.published.Header, Data: valid.Data}, o.observers)
	p.lane = l
	p.isKept = len(valid.Reply) == 0
	p.check = s.senderCheckOr(o.check)
	p.generation = s.deps.Directory.Generation(valid.Conversation)
	p.began = valid.Began
	p.header = append(p.header, valid.Header...)
	if p.isKept && s.opts.Clustered && valid.Header.Value(status.HeaderMsgID) == nil {
		var buffer [40]byte
		unique := strconv.AppendUint(append(buffer[:0], t.idPrefix...), p.number, 36)
		p.header = ingest.AppendGeneratedID(p.header, valid, unique)
	}
	t.bytes.Add(int64(len(p.header)))
	return p
}

// noteSentLocked makes p wait for a reply.
func (t *transit) noteSentLocked(p *passage, now time.Time) {
	if p.token == 0 {
		p.token = t.takeTokenLocked(p)
		t.sent[p.token] = p
	}
	if !p.mayBeStored {
		p.firstSentAt = now
		if p.isKept {
			p.sentAfter = p.lane.lastSequence
		}
	}
	p.sentAt = now
	p.tries++
	p.isOut = true
	if p.isKept {
		p.lane.unanswered++
	}
}

// takeTokenLocked prefers a used token, whose subject nats-server finds in its caches.
func (t *transit) takeTokenLocked(p *passage) uint64 {
	last := len(t.freeTokens) - 1
	if last < 0 {
		return p.number
	}
	token := t.freeTokens[last]
	t.freeTokens = t.freeTokens[:last]
	return token
}

// release ends the hold of a flushed forwarder on its lanes.
func (t *transit) release(lanes []*lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range lanes {
		l.writer = nil
		l.isOpen = false
		t.advanceLocked(l)
	}
}

// passed returns a channel that is closed when the statuses that a conversation has in its lane now are
// stored, rejected or sent for the last time. It returns nil if there are none.
func (t *transit) passed(c status.ConversationID) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lanes[c]
	if l == nil {
		return nil
	}
	// A lane that stands still must not collect a waiter for each caller.
	last := l.lastNumber()
	if len(l.waiters) == 0 || l.waiters[len(l.waiters)-1].number != last {
		l.waiters = append(l.waiters, laneWaiter{number: last, done: make(chan struct{})})
	}
	return l.waiters[len(l.waiters)-1].done
}

// discard rejects what a deleted conversation has here. What it has sent already is not repeated.
func (t *transit) discard(c status.ConversationID) {
	t.sendingMu.Lock()
	defer t.sendingMu.Unlock()
	t.mu.Lock()
	defer t.unlock()
	l := t.lanes[c]
	if l == nil {
		return
	}
	for p := range l.all {
		p.isDiscarded = true
	}
	for _, p := range l.queue {
		t.rejectLocked(p, ingest.Deleted(c, p.published().Data))
	}
	t.advanceLocked(l)
}

// pending counts the plain statuses that are not stored, and the requests whose publishers still wait.
func (t *transit) pending() (plain, requests int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.sent {
		if p.isRequest() && time.Since(p.sentAt) < ackTimeout {
			requests++
		}
	}
	for _, l := range t.lanes {
		for p := range l.all {
			switch {
			case p.isSettled:
			case !p.isRequest():
				plain++
			case !p.isOut:
				requests++
			}
		}
	}
	return plain, requests + t.committer.pending()
}
