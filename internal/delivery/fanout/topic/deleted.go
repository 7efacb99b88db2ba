package topic

import (
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// IsDeleted reports whether m belongs to a deleted conversation. While a node pauses delivery, the id
// can pass to another conversation, whose members may subscribe before m is delivered.
func (s *Shared) IsDeleted(m *Message) bool {
	if s.Cutoffs == nil || m.Sequence == 0 {
		return false
	}
	c, _ := status.ConversationOf(m.Subject)
	limit := s.Cutoffs(c)
	if m.Sequence > limit.Statuses {
		return false
	}
	stored, _ := time.Parse(time.RFC3339Nano, m.Header.Get(headerTime)) // without one, the sequence decides
	return limit.Covers(cutoff.Statuses, m.Sequence, stored)
}

// skipIfDeletedLocked advances past m and returns true if it must not be delivered. order must be held.
func (t *Topic) skipIfDeletedLocked(m *Message) bool {
	if !t.shared.IsDeleted(m) {
		return false
	}
	t.tracker.SkipTo(m.Subject, m.Sequence)
	t.skipCacheLocked(m.Subject, m.Sequence)
	return true
}
