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
	retired  bool            // nobody may join any more
	snapshot *memberSnapshot // the members for delivery; nil when they changed

	order      sync.Mutex         // guards what follows
	tracker    *recovery.Tracker  // nil for what is not stored, and in a queue group: its messages go elsewhere too
	cache      *replaycache.Cache // what has passed lately; nil when nothing is to be kept
	hasUnsent  bool               // more has passed than the run that is being sent
	recovering bool
	waiting    []pendingItem // arrived while mending
	needsCheck bool          // something did not come that later messages may not show
	// truncated is not 0 when retention has taken something before it could be
	// fetched: the first sequence that could be had, which the next message tells.
	truncated uint64
}

// New makes a topic of the subject. In a queue group it has members and nothing else. A
// whole one (Whole) lets messages wait until Begin.
func (s *Shared) NewTopic(subject string, inGroup bool, upstream Upstream) *Topic {
	t := &Topic{shared: s, upstream: upstream, subject: subject}
	if !inGroup && status.CarriesStatuses(subject) {
		_, resumable := status.ConversationOf(subject)
		t.tracker = recovery.NewTracker(subject, resumable)
		if resumable {
			t.recovering = true // until it has begun
			if s.CacheStore != nil {
				t.cache = s.CacheStore.NewCache(t.tracker.LiteralSubject())
			}
		}
	}
	return t
}

// Subject is the topic's.
func (t *Topic) Subject() string { return t.subject }

// IsStored is true when the topic's messages are in the stream, and it is in no queue
// group.
func (t *Topic) IsStored() bool { return t.tracker != nil }

// IsWhole is true when it is stored and of one conversation: what its members have is
// known then, and what they miss is found.
func (t *Topic) IsResumable() bool { return t.tracker != nil && t.tracker.IsResumable() }

// Remembers is true when the topic has a tail.
func (t *Topic) HasCache() bool { return t.cache != nil }

// Take lets messages that came from upstream pass. It overwrites the slice.
func (t *Topic) Receive(ms ...*Message) {
	t.order.Lock()
	defer t.order.Unlock()
	batch := ms[:0] // may be delivered, and is not yet
	for _, m := range ms {
		switch {
		case t.recovering && len(t.waiting) < t.shared.MaxWaiting:
			t.waiting = append(t.waiting, pendingItem{message: m})
		case t.recovering:
			t.needsCheck = true // it will be found as a hole, or by asking
		case t.acceptLocked(m):
			batch = append(batch, m)
		}
	}
	t.sendInBatches(batch)
}

// passesLocked applies the recovery rule to m and is true when m is to be
// delivered now; order is held until it is, so that what mends a hole comes after.
func (t *Topic) acceptLocked(m *Message) bool {
	if t.tracker == nil || m.Sequence == 0 {
		return true
	}
	switch t.tracker.Classify(m.Subject, m.Sequence, m.prev) {
	case recovery.Drop:
		t.shared.Counters.Duplicates.Add(1)
	case recovery.Recover:
		t.startRecoveryLocked(pendingItem{message: m})
	case recovery.Deliver:
		t.advanceLocked(m)
		return true
	}
	return false
}

// advanceLocked notes that m passes; order is held until it is delivered.
func (t *Topic) advanceLocked(m *Message) {
	m.Epoch = t.tracker.Epoch()
	m.subjectState, m.tracker = t.tracker.Accept(m.Subject, m.Sequence), t.tracker
	if t.truncated != 0 {
		m.markTruncated(t.truncated)
		t.truncated = 0
		t.skipCacheLocked(m.Subject, m.Sequence) // who comes later asks the stream what is gone
		return
	}
	t.addToCacheLocked(m)
}

// send hands m to the members.
func (t *Topic) send(m *Message) {
	to := t.currentMembers()
	m.Private = len(to.recipients) == 1
	for _, r := range to.recipients {
		r.receiver.Deliver(m, r.subscription)
	}
	t.recordSent(m, to.live)
}

// sent notes that m was handed to everybody.
func (t *Topic) recordSent(m *Message, live int) {
	if m.subjectState != nil {
		m.subjectState.MarkDelivered(m.Sequence)
		t.tracker.InvalidatePosition()
	}
	t.shared.CountDelivered(m, live)
}
