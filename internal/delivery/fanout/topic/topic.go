package topic

import (
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Topic delivers the messages of one literal or wildcard subject to its members. It is safe for
// concurrent use.
//
// Lock order: order, then mu. order is held during delivery and serializes messages. mu is held
// only while the members are read or changed, so that subscribing does not wait for a delivery
// to thousands of sockets.
type Topic struct {
	starts atomic.Pointer[streampos.Starts] // as of the tracker's epoch; nil if unknown

	shared   *Shared
	upstream Upstream
	subject  string

	mu       sync.Mutex // guards members, retired, snapshot
	members  []*Subscription
	retired  bool            // no new members are accepted
	snapshot *memberSnapshot // used for delivery; nil after the members change

	order      sync.Mutex         // guards the fields below
	tracker    *recovery.Tracker  // nil for unstored subjects and for queue groups, which see only some messages
	cache      *replaycache.Cache // recently accepted statuses; nil if caching is off
	hasUnsent  bool               // accepted messages remain after the batch being sent
	recovering bool
	waiting    []pendingItem // items queued during gap recovery
	needsCheck bool          // a loss is possible that later messages may not reveal
	// truncated is the first retained sequence if retention removed statuses before they could
	// be recovered, and otherwise 0. The next message reports it.
	truncated uint64
	// reportedAt is the sequence of the last message that has reported a truncation.
	reportedAt uint64
	deletion   deletion // the last one that the members know of
}

// NewTopic creates a topic for the subject. A topic in a queue group only tracks its members. A
// resumable topic buffers messages until Start is called.
func (s *Shared) NewTopic(subject string, inGroup bool, upstream Upstream) *Topic {
	t := &Topic{shared: s, upstream: upstream, subject: subject}
	if !inGroup && status.CarriesStatuses(subject) {
		c, resumable := status.ConversationOf(subject)
		t.tracker = recovery.NewTracker(subject, resumable)
		if resumable {
			t.recovering = true // buffers messages until Start
			t.deletion.cutoff = s.cutoffOf(c)
			if s.CacheStore != nil {
				t.cache = s.CacheStore.NewCache(t.tracker.LiteralSubject())
			}
		}
	}
	return t
}

// Subject returns the topic's subject.
func (t *Topic) Subject() string { return t.subject }

// IsStored reports whether the topic's messages are stored in the stream and the topic is not
// in a queue group.
func (t *Topic) IsStored() bool { return t.tracker != nil }

// IsResumable reports whether the topic is stored and limited to one conversation. Such a topic
// tracks its members' position and is checked for lost statuses.
func (t *Topic) IsResumable() bool { return t.tracker != nil && t.tracker.IsResumable() }

// HasCache reports whether the topic has a replay cache.
func (t *Topic) HasCache() bool { return t.cache != nil }

// Receive processes messages from upstream. It overwrites the slice.
func (t *Topic) Receive(ms ...*Message) {
	t.order.Lock()
	defer t.order.Unlock()
	batch := ms[:0] // accepted but not yet delivered
	for _, m := range ms {
		if t.mayHideGapLocked(m) {
			m.prev = m.Sequence - 1 // makes it read the stream, which reports a truncation
			m.isPrevAssumed = true
		}
		switch {
		case t.recovering && len(t.waiting) < t.shared.MaxWaiting:
			t.waiting = append(t.waiting, pendingItem{message: m})
		case t.recovering:
			t.needsCheck = true // dropped; recovered later as a gap or by a check
		case t.acceptLocked(m):
			batch = append(batch, m)
		}
	}
	t.sendInBatches(batch)
}

// mayHideGapLocked reports whether statuses before m may be lost although m names none: its
// subject had statuses, and all of them were removed. order must be held.
func (t *Topic) mayHideGapLocked(m *Message) bool {
	if m.prev != 0 || m.Sequence == 0 || !t.IsResumable() || t.tracker.Last(m.Subject) == 0 {
		return false
	}
	before, wasInterrupted := t.upstream.InterruptedAfter()
	return wasInterrupted && m.Sequence > before+1
}

// acceptLocked checks the sequence of m and reports whether m should be delivered now. order
// must be held until then, so that recovered statuses come after it.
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
		if t.skipIfDeletedLocked(m) {
			return false
		}
		t.advanceLocked(m)
		return true
	}
	return false
}

// advanceLocked records m as accepted. order must be held until m is delivered.
func (t *Topic) advanceLocked(m *Message) {
	m.Epoch = t.tracker.Epoch()
	m.subjectState = t.tracker.Accept(m.Subject, m.Sequence)
	m.tracker = t.tracker
	if t.truncated != 0 {
		m.markTruncated(t.truncated)
		t.truncated = 0
		t.reportedAt = m.Sequence
		t.skipCacheLocked(m.Subject, m.Sequence) // later resumes must learn of the truncation from the stream
		return
	}
	t.addToCacheLocked(m)
}

// send delivers m to the members.
func (t *Topic) send(m *Message) {
	to := t.currentMembers()
	m.Private = len(to.recipients) == 1
	for _, r := range to.recipients {
		r.receiver.Deliver(m, r.subscription)
	}
	t.recordSent(m, to.live)
}

// recordSent records that m has been delivered to all members.
func (t *Topic) recordSent(m *Message, live int) {
	if m.subjectState != nil {
		m.subjectState.MarkDelivered(m.Sequence)
		t.tracker.InvalidatePosition()
	}
	t.shared.CountDelivered(m, live)
}
