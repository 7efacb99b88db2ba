package intake

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// isAllowedReplySubject reports whether a publisher may use reply for JetStream's
// acknowledgement or for a rejection. The check is needed because the Service's permissions
// do not restrict where JetStream replies.
func isAllowedReplySubject(reply string) bool {
	return status.CanReply(reply, status.ReplyDefault, status.ReplyKey, status.ReplyImport)
}

// submit checks a submission and forwards it to the stream.
func (s *Service) submit(m submission, lookup lookupFunc) *status.Error {
	if m.Reply != "" && !isAllowedReplySubject(m.Reply) {
		return status.ErrBadReply.Withf("reply subject %s is not an inbox: use one that begins with _INBOX. or _INBOX_key.", status.Quote(m.Reply))
	}
	c, cat, err := s.parse(m.Subject)
	if err != nil {
		return status.ErrBadSubject.Withf("subject %s is not status.<conversation>.<category>: %v", status.Quote(originalSubject(m.Subject)), err)
	}
	if cat == status.RunRequests {
		return s.handleRunRequest(m, lookup, c)
	}
	if m.malformed {
		return ingest.ErrMalformedHeader
	}
	submitted := ingest.Submission{Conversation: c, Category: cat, Payload: m.Data, Header: m.Header}
	var checked *nats.Msg
	var refusal *status.Error
	if m.span != nil {
		checked, refusal = s.validateInSpan(m.span, submitted, lookup)
	} else {
		checked, refusal = s.check(submitted, lookup)
	}
	if refusal != nil {
		return refusal
	}
	checked.Reply = m.Reply
	return s.store(s.deps.Runs, c, cat, checked)
}

// check validates a status from any transport and returns the message for the stream.
func (s *Service) check(submitted ingest.Submission, lookup lookupFunc) (*nats.Msg, *status.Error) {
	if s.opts.Tracer != nil {
		return s.checkTraced(submitted, lookup)
	}
	return s.validate(submitted, lookup)
}

// validate is like check, without tracing.
func (s *Service) validate(submitted ingest.Submission, lookup lookupFunc) (*nats.Msg, *status.Error) {
	c := submitted.Conversation
	cat := submitted.Category
	stored, err := status.Normalize(submitted.Payload, cat, time.Now())
	if err != nil {
		return nil, wireError(err)
	}
	if !s.hasRuns && isEmptyDelta(stored.Data) {
		return nil, status.ErrNoText.Withf(`text is empty: put what happened into "text"`)
	}
	published := submitted.Header
	if stored.ID == "" && submitted.DefaultID != "" {
		published = nats.Header{status.HeaderMsgID: {submitted.DefaultID}}
		maps.Copy(published, submitted.Header)
	}
	refusal := s.checkCategory(lookup, c, cat) // first, because the lookup may find a new generation
	header, err := status.NormalizeHeader(published, stored, c, s.idScope(c, cat))
	if err != nil {
		return nil, wireError(err)
	}
	if refusal != nil {
		return nil, refusal
	}
	return &nats.Msg{Subject: status.IngestSubject(c, cat), Header: header, Data: stored.Data}, nil
}

// isEmptyDelta reports whether a normalized payload is valid only as part of a run.
func isEmptyDelta(data []byte) bool { return string(status.RunFieldsOf(data).Raw("text")) == `""` }

// checkCategory returns an error unless the conversation exists and has the category.
func (s *Service) checkCategory(lookup lookupFunc, c status.ConversationID, cat status.Category) *status.Error {
	all, err := lookup(s.tasks.Context(), c)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		return status.ErrUnknownConversation.Withf("unknown conversation %q: create it first", c)
	case err != nil:
		s.opts.Logger.Warn("failed to look up conversation", "conversation", string(c), "error", err)
		return status.ErrUnavailable.Withf("conversation %q cannot be looked up at the moment: publish again with the same id", c)
	}
	if cat == status.RunRequests || slices.Contains(all, cat) {
		return nil
	}
	return status.ErrUnknownCategory.Withf("unknown category %q: conversation %q has %s", cat, c, joinCategories(all))
}

func joinCategories(categories []status.Category) string {
	names := make([]string, len(categories))
	for i, cat := range categories {
		names[i] = string(cat)
	}
	return strings.Join(names, ", ")
}

// forward publishes a checked status to the stream.
func (s *Service) forward(m *nats.Msg) *status.Error {
	return s.send(m.Subject, m.Reply, func(reply string) error {
		m.Reply = reply
		return s.nc.PublishMsg(m)
	})
}

// send calls publish with the subject for JetStream's reply. That is the publisher's reply
// subject, or a relay subject if the publisher is in another account. send does not retain
// reply.
func (s *Service) send(subject, reply string, publish func(reply string) error) *status.Error {
	relayed := fromOtherAccount(reply)
	if reply != "" {
		s.recent.record(sendRecord{reply, relayed, time.Now()})
	}
	// Check after recording the send, so that StreamFailed notifies every publisher that passes
	// this check.
	if err := s.opts.Storable(); err != nil {
		return unavailable(err.Error())
	}
	if relayed {
		s.relay.acquire()
		reply = s.relay.inbox(reply)
	}
	s.counts.forwarded.Add(1) // count before the acknowledgement can arrive
	err := publish(reply)
	if err == nil {
		return nil
	}
	s.counts.forwarded.Add(^uint64(0)) // subtracts 1
	if relayed {
		s.relay.release()
	}
	s.opts.Logger.Warn("failed to forward status to the stream", "subject", subject, "error", err)
	return status.ErrUnavailable.Withf("the status cannot be stored at the moment: publish again with the same id")
}

// originalSubject returns the subject that the publisher used, before the account's mapping
// rewrote it to submit.<node>.<conversation>.<category>.<letters>.
func originalSubject(subject string) string {
	conversation, category := splitSubmitSubject(subject)
	return "status." + conversation + "." + category
}

// splitSubmitSubject does not validate, unlike parse.
func splitSubmitSubject(subject string) (conversation, category string) {
	_, rest, _ := strings.Cut(strings.TrimPrefix(subject, "submit."), ".")
	conversation, rest, _ = strings.Cut(rest, ".")
	category, _, _ = strings.Cut(rest, ".")
	return conversation, category
}

// reject sends the error to the publisher, or logs it if there is no usable reply subject.
func (s *Service) reject(r *rawSubmission, refusal *status.Error) {
	s.rejectMsg(r.copy().Msg, refusal)
}

// rejectMsg is like reject, for a parsed message.
func (s *Service) rejectMsg(m *nats.Msg, refusal *status.Error) {
	subject := m.Subject
	reply := m.Reply
	s.counts.countRejection(refusal)
	s.reportRejection(m, refusal)
	if refusal.Retryable() {
		s.reportLoss(m, refusal)
		s.reportTurnedAway(m)
	}
	if !isAllowedReplySubject(reply) {
		s.counts.unanswered.Add(1)
		s.opts.Logger.Warn("rejected a status that has no reply subject",
			"subject", originalSubject(subject), "reason", refusal.Description, "err_code", refusal.ErrCode)
		return
	}
	if err := s.nc.Publish(reply, refusal.Response()); err != nil {
		s.counts.unanswered.Add(1)
		s.opts.Logger.Warn("failed to reply to a rejected status",
			"subject", originalSubject(subject), "reason", refusal.Description, "error", err)
	}
}

func wireError(err error) *status.Error {
	if refusal, ok := errors.AsType[*status.Error](err); ok {
		return refusal
	}
	return status.ErrUnavailable.Withf("the status could not be validated")
}
