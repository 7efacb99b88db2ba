package intake

import (
	"bytes"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// reject sends the error to the publisher of a NATS message, or logs it if there is no usable reply
// subject.
func (s *Service) reject(p *ingest.Published, refusal *status.Error) {
	s.recordRejection(p, refusal)
	reply := textenc.BorrowString(p.Reply)
	if !isAllowedReplySubject(reply) {
		s.counts.unanswered.Add(1)
		s.opts.Logger.Warn("rejected a status that has no reply subject",
			"subject", originalSubject(p.Subject), "reason", refusal.Description, "err_code", refusal.ErrCode)
		return
	}
	if err := s.nc.Publish(reply, refusal.Response()); err != nil {
		s.counts.unanswered.Add(1)
		s.opts.Logger.Warn("failed to reply to a rejected status",
			"subject", originalSubject(p.Subject), "reason", refusal.Description, "error", err)
	}
}

// recordRejection is reject without the reply.
func (s *Service) recordRejection(p *ingest.Published, refusal *status.Error) {
	s.counts.countRejection(refusal)
	s.reportRejection(p, refusal)
	if refusal.Retryable() {
		s.reportLoss(p, refusal)
		s.reportTurnedAway(p)
	}
}

// reportRejection calls Options.OnRejected.
func (s *Service) reportRejection(p *ingest.Published, refusal *status.Error) {
	// Unlike parseSubject, this finds the conversation also if the category is invalid.
	id, category := splitSubmitSubject(p.Subject)
	c, _ := status.ParseConversationID(id)
	s.opts.OnRejected(ingest.Rejection{
		Conversation: c,
		Category:     status.Category(category),
		Reply:        string(p.Reply),
		Header:       headerMap(p),
		Data:         bytes.Clone(p.Data),
		Err:          refusal,
	})
}

// headerMap returns nil if the header is malformed.
func headerMap(p *ingest.Published) nats.Header {
	header, _ := natsproto.ParseHeader(p.Header)
	return header.Map()
}

// reportOverload is like reportRejection, without parsing or allocating.
func (s *Service) reportOverload(p *ingest.Published) {
	s.opts.OnRejected(ingest.Rejection{
		Conversation: p.Conversation,
		Category:     p.Category,
		Reply:        textenc.BorrowString(p.Reply),
		Err:          errOverloaded,
	})
}
