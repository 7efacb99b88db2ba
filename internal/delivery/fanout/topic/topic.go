package topic

import (
	"sync"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/status"
)

// Topic is one subject, literal or wildcard, and those who receive what comes on it.
// Safe for concurrent use.
//
// Locks: order before mu. order is held while messages pass, so that they pass
// one after the other; mu only while the members are read or changed, so that
// joining does not wait for a delivery to a thousand sockets.
type Topic struct {
	shared   *Shared
	upstream Upstream
	subject  string

	mu       sync.Mutex // guards members, retired, snapshot
	members  []*Subscription
	retired  bool      // nobody may join any more
	snapshot *audience // the members for delivery; nil when they changed

	order   sync.Mutex          // guards what follows
	at      *recovery.Positions // nil for what is not stored, and in a queue group: its messages go elsewhere too
	tail    *replaycache.Tail   // what has passed lately; nil when nothing is to be kept
	unsent  bool                // more has passed than the run that is being sent
	mending bool
	waiting []waiter // arrived while mending
	lost    bool     // something did not come that later messages may not show
	// truncated is not 0 when retention has taken something before it could be
	// fetched: the first sequence that could be had, which the next message tells.
	truncated uint64
}

// New makes a topic of the subject. In a queue group it has members and nothing else. A
// whole one (Whole) lets messages wait until Begin.
func (s *Shared) New(subject string, inGroup bool, upstream Upstream) *Topic {
	t := &Topic{shared: s, upstream: upstream, subject: subject}
	if !inGroup && status.CarriesStatuses(subject) {
		_, whole := status.ConversationOf(subject)
		t.at = recovery.NewPositions(subject, whole)
		if whole {
			t.mending = true // until it has begun
			if s.Tails != nil {
				t.tail = s.Tails.New(t.at.LiteralSubject())
			}
		}
	}
	return t
}

// Subject is the topic's.
func (t *Topic) Subject() string { return t.subject }

// IsStored is true when the topic's messages are in the stream, and it is in no queue
// group.
func (t *Topic) IsStored() bool { return t.at != nil }

// IsWhole is true when it is stored and of one conversation: what its members have is
// known then, and what they miss is found.
func (t *Topic) IsWhole() bool { return t.at != nil && t.at.Whole() }

// Remembers is true when the topic has a tail.
func (t *Topic) Remembers() bool { return t.tail != nil }

// Take lets messages that came from upstream pass. It overwrites the slice.
func (t *Topic) Take(ms ...*Message) {
	t.order.Lock()
	defer t.order.Unlock()
	run := ms[:0] // may be delivered, and is not yet
	for _, m := range ms {
		switch {
		case t.mending && len(t.waiting) < t.shared.MaxWaiting:
			t.waiting = append(t.waiting, waiter{message: m})
		case t.mending:
			t.lost = true // it will be found as a hole, or by asking
		case t.passesLocked(m):
			run = append(run, m)
		}
	}
	t.sendRun(run)
}

// passesLocked applies the recovery rule to m and is true when m is to be
// delivered now; order is held until it is, so that what mends a hole comes after.
func (t *Topic) passesLocked(m *Message) bool {
	if t.at == nil || m.Sequence == 0 {
		return true
	}
	switch t.at.See(m.Subject, m.Sequence, m.prev) {
	case recovery.Drop:
		t.shared.Counts.Doubles.Add(1)
	case recovery.Mend:
		t.mendLocked(waiter{message: m})
	case recovery.Deliver:
		t.advanceLocked(m)
		return true
	}
	return false
}

// advanceLocked notes that m passes; order is held until it is delivered.
func (t *Topic) advanceLocked(m *Message) {
	m.Epoch = t.at.Epoch()
	m.position, m.at = t.at.Pass(m.Subject, m.Sequence), t.at
	if t.truncated != 0 {
		m.tell(t.truncated)
		t.truncated = 0
		t.skipLocked(m.Subject, m.Sequence) // who comes later asks the stream what is gone
		return
	}
	t.rememberLocked(m)
}

// send hands m to the members.
func (t *Topic) send(m *Message) {
	to := t.current()
	m.Private = len(to.recipients) == 1
	for _, r := range to.recipients {
		r.receiver.Deliver(m, r.subscription)
	}
	t.sent(m, to.live)
}

// sent notes that m was handed to everybody.
func (t *Topic) sent(m *Message, live int) {
	if m.position != nil {
		m.position.Hand(m.Sequence)
		t.at.Handed()
	}
	t.shared.CountDelivered(m, live)
}
