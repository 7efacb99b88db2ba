package broadcaster

import (
	"bytes"
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// lossReceiver is an optional interface that Runs may implement. Lost takes a valid NATS status that
// may be a delta, as Submit would have got it, and the temporary error that kept it from being
// stored. It must not wait for storage.
type lossReceiver interface {
	Lost(c status.ConversationID, cat status.Category, m *nats.Msg, reason *status.Error)
}

// reportLoss keeps a run from completing without a valid delta that is not stored. A reply is not
// enough, because an asynchronous publisher may end the run without having read it.
func (b *Broadcaster) reportLoss(m *nats.Msg, reason *status.Error) {
	runs, ok := b.opts.Runs.(lossReceiver)
	if !ok || !mayBeDelta(m.Data) {
		return
	}
	c, cat, err := status.ParseSubmitSubject(m.Subject)
	if err != nil {
		return
	}
	s := ingest.Submission{Conversation: c, Category: cat, Payload: m.Data, Header: nats.Header{status.HeaderMsgID: m.Header[status.HeaderMsgID]}}
	assumeCategory := func(context.Context, status.ConversationID) ([]status.Category, error) {
		return []status.Category{cat}, nil
	}
	if checked, invalid := b.validate(s, assumeCategory); invalid == nil {
		checked.Reply = m.Reply
		runs.Lost(c, cat, checked, reason)
	}
}

// reportRawLoss is reportLoss for a submission that there is no memory for.
func (b *Broadcaster) reportRawLoss(r *rawSubmission) {
	if mayBeDelta(r.data) {
		b.reportLoss(r.copy().Msg, errOverloaded)
	}
}

func mayBeDelta(payload []byte) bool { return bytes.Contains(payload, []byte("append")) }
