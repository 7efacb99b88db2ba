package intake

import (
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// senderCheckOr returns the check for a message that begins to wait. The message keeps its first one
// through all queues, because that describes the time of arrival.
func (s *Service) senderCheckOr(first ingest.SenderCheck) ingest.SenderCheck {
	if first != nil {
		return first
	}
	return s.deps.Senders.HoldFrom()
}

// checkSender returns an error if the publisher of a message may have lost access during its wait.
func (s *Service) checkSender(held *heldStatus) *status.Error {
	if held.check == nil {
		return nil
	}
	origin := ingest.Origin{Known: s.deps.SubjectsShowAccount, Limited: spellsConversation(held.Target)}
	if origin.Limited {
		origin.Header = held.published().Header
	}
	return held.check(held.Conversation, held.Category, origin)
}

// keep copies a submission out of a worker's queue, for another wait.
func (s *Service) keep(held *heldStatus) heldStatus {
	kept := held.clone()
	kept.check = s.senderCheckOr(kept.check)
	return kept
}

// rejectHeld rejects a message that has failed checkSender. Its publisher may have sent more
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
