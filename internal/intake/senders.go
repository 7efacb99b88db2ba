package intake

import (
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// senderCheck is a result of Senders.HoldFrom. A message keeps its first one through all queues,
// because it describes the time of arrival. It is nil until the message has to wait.
type senderCheck func() *status.Error

func (c senderCheck) refusal() *status.Error {
	if c == nil {
		return nil
	}
	return c()
}

// newSenderCheck returns the check for a submission that begins to wait. It keeps p.Header.
func (s *Service) newSenderCheck(p *ingest.Published) senderCheck {
	origin := ingest.Origin{Known: s.deps.SubjectsShowAccount, Limited: spellsConversation(p.Target)}
	if origin.Limited {
		origin.Header = p.Header
	}
	return s.deps.Senders.HoldFrom(p.Conversation, p.Category, origin)
}

// keep copies a submission out of a worker's queue, for another wait.
func (s *Service) keep(held *heldStatus) heldStatus {
	kept := held.clone()
	if kept.check == nil {
		kept.check = s.newSenderCheck(kept.published())
	}
	return kept
}

// rejectHeld rejects a message that has failed its senderCheck. Its publisher may have sent more
// without waiting for the reply, as under overload, so a delta is lost even if it has no id.
func (s *Service) rejectHeld(p *ingest.Published, refusal *status.Error) {
	s.reportLoss(p, errOverloaded)
	s.reject(p, refusal)
}

// discard is rejectHeld for the backlog, whose losses are logged together.
func (s *Service) discard(p *ingest.Published, refusal *status.Error) {
	s.overload.Discarded(canReply(p), string(p.Conversation), refusal.Description)
	if canReply(p) {
		s.rejectHeld(p, refusal)
		return
	}
	s.counts.dropped.Add(1)
	s.reportRejection(p, refusal)
	s.reportLoss(p, refusal)
}
