package intake

import (
	"bytes"

	"github.com/nats-io/nats.go"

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

// hold returns the check for a submission that begins to wait. It keeps r.header.
func (s *Service) hold(r rawSubmission) senderCheck {
	origin := ingest.Origin{Known: s.deps.SubjectsShowAccount, Limited: r.limited}
	if r.limited {
		origin.Header = r.header
	}
	return s.deps.Senders.HoldFrom(r.conversation, r.category, origin)
}

// holdAgain is like hold, for a submission in a worker's buffer.
func (s *Service) holdAgain(r rawSubmission) senderCheck {
	if r.check != nil && !s.opts.HoldPerWait {
		return r.check
	}
	r.header = bytes.Clone(r.header)
	return s.hold(r)
}

// rejectHeld rejects a message that has failed its senderCheck. Its publisher may have sent more
// without waiting for the reply, as under overload, so a delta is lost even if it has no id.
func (s *Service) rejectHeld(m *nats.Msg, refusal *status.Error) {
	s.reportLoss(m, errOverloaded)
	s.rejectMsg(m, refusal)
}

// discard is rejectHeld for the backlog, whose losses are logged together.
func (s *Service) discard(r *rawSubmission, refusal *status.Error) {
	m := r.copy().Msg
	s.overload.Discarded(m.Reply != "", string(r.conversation), refusal.Description)
	if m.Reply != "" {
		s.rejectHeld(m, refusal)
		return
	}
	s.counts.dropped.Add(1)
	s.reportRejection(m, refusal)
	s.reportLoss(m, refusal)
}
