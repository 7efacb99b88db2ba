package topic

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// Subscriptions are told of the deletion of their conversation (ADR 0054). A deletion begins a generation,
// stores a cutoff before each purge, and ends with a purge that finds nothing. Every node hears of one cutoff
// before the next is read, so the notice precedes the statuses that remain. A subscription that loses its
// access before the first cutoff is told as it ends.

// Deletions tells which conversations were deleted. Its methods must not block.
type Deletions interface {
	Cutoff(status.ConversationID) cutoff.Cutoff
	Generation(status.ConversationID) string
}

// deletion is what a topic knows of its conversation's last deletion.
type deletion struct {
	cutoff     cutoff.Cutoff
	generation string // empty if it is older than the topic
}

func (s *Shared) cutoffOf(c status.ConversationID) cutoff.Cutoff {
	if s.Deletions == nil {
		return cutoff.Cutoff{}
	}
	return s.Deletions.Cutoff(c)
}

func (t *Topic) lastDeletion() deletion {
	c, ok := status.ConversationOf(t.subject)
	if !ok || t.shared.Deletions == nil {
		return deletion{}
	}
	return deletion{t.shared.Deletions.Cutoff(c), t.shared.Deletions.Generation(c)}
}

// IsDeleted reports whether m belongs to a deleted conversation. While a node pauses delivery, the id
// can pass to another conversation, whose members may subscribe before m is delivered.
func (s *Shared) IsDeleted(m *Message) bool {
	if !s.Pauses || s.Cutoffs == nil || m.Sequence == 0 {
		return false
	}
	c, _ := status.ConversationOf(m.Subject)
	return isCovered(m, s.Cutoffs(c))
}

func isCovered(m *Message, limit cutoff.Cutoff) bool {
	if m.Sequence > limit.LastCovered() {
		return false
	}
	stored, _ := time.Parse(time.RFC3339Nano, m.Header.Get(headerTime)) // without one, the sequence decides
	return limit.Covers(cutoff.Statuses, m.Sequence, stored)
}

// skipIfDeletedLocked advances past m and returns true if it must not be delivered. order must be held.
func (t *Topic) skipIfDeletedLocked(m *Message) bool {
	if !isCovered(m, t.deletion.cutoff) && !t.shared.IsDeleted(m) {
		return false
	}
	t.tracker.SkipTo(m.Subject, m.Sequence)
	t.skipCacheLocked(m.Subject, m.Sequence)
	return true
}

// ReportDeletion tells the members if the conversation was deleted since the last call.
func (t *Topic) ReportDeletion() {
	t.order.Lock()
	defer t.order.Unlock()
	t.reportDeletionLocked()
}

func (t *Topic) reportDeletionLocked() {
	c, _ := status.ConversationOf(t.subject)
	before := t.deletion
	limit := t.shared.cutoffOf(c)
	if limit == before.cutoff {
		return
	}
	t.deletion = deletion{limit, t.shared.Deletions.Generation(c)}
	isRepeat := t.deletion.generation == before.generation && t.tracker.Newest() <= before.cutoff.Statuses
	upTo := limit.LastStatus(t.starts.Load())
	if isRepeat || upTo == 0 {
		return
	}
	for _, r := range t.currentMembers().recipients {
		r.subscription.known = t.deletion
		r.receiver.Deleted(upTo)
	}
}

// ReportDeletion tells a subscription that is about to end if its conversation was deleted, unless it knows
// that. newest is the highest sequence that the node has seen.
func (s *Subscription) ReportDeletion(newest uint64) {
	t := s.topic
	t.order.Lock()
	defer t.order.Unlock()
	last := t.lastDeletion()
	if last.generation == "" || last.generation == s.known.generation || !status.CarriesStatuses(t.subject) {
		return
	}
	upTo := newest
	if last.cutoff != s.known.cutoff { // later statuses may belong to the next conversation
		upTo = last.cutoff.Statuses
	}
	s.known = last
	if upTo == 0 {
		return
	}
	if c := s.catchUp.Load(); c != nil {
		c.Deleted(upTo)
		return
	}
	s.filterOrReceiver().Deleted(upTo)
}

// reportMissedDeletionLocked tells a receiver that resumes of a deletion in its absence. topic.order must
// be held.
func (c *catchUp) reportMissedDeletionLocked() {
	t := c.topic
	if upTo := t.deletion.cutoff.MissedAt(c.start, t.starts.Load()); upTo > 0 {
		c.Deleted(upTo)
	}
}

// Deleted implements Receiver. The replay may have read deleted statuses already.
func (c *catchUp) Deleted(upTo uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deletedUpTo = upTo
	if f := c.sub.filter.Load(); f != nil {
		f.Deleted(upTo)
	} else {
		c.receiver.Deleted(upTo)
	}
}

// Deleted implements Receiver.
func (f *filterStage) Deleted(upTo uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held = slices.DeleteFunc(f.held, func(h *filteredCopy) bool { return h.m.Sequence <= upTo })
	f.receiver.Deleted(upTo)
	f.flushLocked()
}
