package intake

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// reportRejection calls Options.OnRejected.
func (s *Service) reportRejection(m *nats.Msg, refusal *status.Error) {
	// Unlike parse, this finds the conversation also if the category is invalid.
	id, category := splitSubmitSubject(m.Subject)
	c, _ := status.ParseConversationID(id)
	s.opts.OnRejected(ingest.Rejection{
		Conversation: c,
		Category:     status.Category(category),
		Reply:        m.Reply,
		Header:       m.Header,
		Data:         m.Data,
		Err:          refusal,
	})
}

// reportOverload is like reportRejection, without parsing or allocating.
func (s *Service) reportOverload(r *rawSubmission) {
	s.opts.OnRejected(ingest.Rejection{
		Conversation: r.conversation,
		Category:     r.category,
		Reply:        unsafeString(r.reply),
		Err:          errOverloaded,
	})
}
