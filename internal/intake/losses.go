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
func (b *Broadcaster) reportLoss(m *nats.Msg, reason *status.Error) {
	if !b.hasRuns || !mayBeDelta(m.Data) {
		return
	}
	c, cat, err := status.ParseSubmitSubject(m.Subject)
	if err != nil {
		return
	}
	s := ingest.Submission{Conversation: c, Category: cat, Payload: m.Data, Header: m.Header}
	assumeCategory := func(context.Context, status.ConversationID) ([]status.Category, error) {
		return []status.Category{cat}, nil
	}
	if checked, invalid := b.validate(s, assumeCategory); invalid == nil {
		checked.Reply = m.Reply
		b.deps.Runs.Lost(c, cat, checked, reason)
	}
}

// reportRawLoss is reportLoss for a submission that there is no memory for.
func (b *Broadcaster) reportRawLoss(r *rawSubmission) {
	if mayBeDelta(r.data) {
		b.reportLoss(r.copy().Msg, errOverloaded)
	}
}

func mayBeDelta(payload []byte) bool { return bytes.Contains(payload, []byte("append")) }
