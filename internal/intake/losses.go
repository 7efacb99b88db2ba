package intake

import (
	"bytes"
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// reportLoss keeps a run from completing without a valid delta that is not stored. A reply is not
// enough, because an asynchronous publisher may end the run without having read it.
func (s *Service) reportLoss(m *nats.Msg, reason *status.Error) {
	if !s.hasRuns || !mayBeDelta(m.Data) {
		return
	}
	c, cat, err := status.ParseSubmitSubject(m.Subject)
	if err != nil {
		return
	}
	submitted := ingest.Submission{Conversation: c, Category: cat, Payload: m.Data, Header: m.Header}
	assumeCategory := func(context.Context, status.ConversationID) ([]status.Category, error) {
		return []status.Category{cat}, nil
	}
	if checked, invalid := s.validate(submitted, assumeCategory); invalid == nil {
		checked.Reply = m.Reply
		s.deps.Runs.Lost(c, cat, checked, reason)
	}
}

// reportRawLoss is reportLoss for a submission that there is no memory for.
func (s *Service) reportRawLoss(r *rawSubmission) {
	if mayBeDelta(r.data) {
		s.reportLoss(r.copy().Msg, errOverloaded)
	}
}

func mayBeDelta(payload []byte) bool { return bytes.Contains(payload, []byte("append")) }
