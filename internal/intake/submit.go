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
// acknowledgement or for a rejection. The check is needed because the broadcaster's permissions
// do not restrict where JetStream replies.
func isAllowedReplySubject(reply string) bool {
	return status.CanReply(reply, status.ReplyDefault, status.ReplyKey, status.ReplyImport)
}

// submit checks a submission and forwards it to the stream.
func (b *Broadcaster) submit(m submission, lookup lookupFunc) *status.Error {
	if m.Reply != "" && !isAllowedReplySubject(m.Reply) {
		return status.ErrBadReply.Withf("reply subject %s is not an inbox: use one that begins with _INBOX. or _INBOX_key.", status.Quote(m.Reply))
	}
	c, cat, err := b.parse(m.Subject)
	if err != nil {
		return status.ErrBadSubject.Withf("subject %s is not status.<conversation>.<category>: %v", status.Quote(originalSubject(m.Subject)), err)
	}
	if cat == status.RunRequests {
		return b.handleRunRequest(m, lookup, c)
	}
	if m.malformed {
		return ingest.ErrMalformedHeader
	}
	s := ingest.Submission{Conversation: c, Category: cat, Payload: m.Data, Header: m.Header}
	var checked *nats.Msg
	var refusal *status.Error
	if m.span != nil {
		checked, refusal = b.validateInSpan(m.span, s, lookup)
	} else {
		checked, refusal = b.check(s, lookup)
	}
	if refusal != nil {
		return refusal
	}
	checked.Reply = m.Reply
	return b.store(b.deps.Runs, c, cat, checked)
}

// check validates a status from any transport and returns the message for the stream.
func (b *Broadcaster) check(s ingest.Submission, lookup lookupFunc) (*nats.Msg, *status.Error) {
	if b.opts.Tracer != nil {
		return b.checkTraced(s, lookup)
	}
	return b.validate(s, lookup)
}

// validate is like check, without tracing.
func (b *Broadcaster) validate(s ingest.Submission, lookup lookupFunc) (*nats.Msg, *status.Error) {
	c := s.Conversation
	cat := s.Category
	stored, err := status.Normalize(s.Payload, cat, time.Now())
	if err != nil {
		return nil, wireError(err)
	}
	if !b.hasRuns && isEmptyDelta(stored.Data) {
		return nil, status.ErrNoText.Withf(`text is empty: put what happened into "text"`)
	}
	published := s.Header
	if stored.ID == "" && s.DefaultID != "" {
		published = nats.Header{status.HeaderMsgID: {s.DefaultID}}
		maps.Copy(published, s.Header)
	}
	refusal := b.checkCategory(lookup, c, cat) // first, because the lookup may find a new generation
	header, err := status.NormalizeHeader(published, stored, c, b.idScope(c, cat))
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
func (b *Broadcaster) checkCategory(lookup lookupFunc, c status.ConversationID, cat status.Category) *status.Error {
	all, err := lookup(b.tasks.Context(), c)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		return status.ErrUnknownConversation.Withf("unknown conversation %q: create it first", c)
	case err != nil:
		b.opts.Logger.Warn("failed to look up conversation", "conversation", string(c), "error", err)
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
func (b *Broadcaster) forward(m *nats.Msg) *status.Error {
	return b.send(m.Subject, m.Reply, func(reply string) error {
		m.Reply = reply
		return b.nc.PublishMsg(m)
	})
}

// send calls publish with the subject for JetStream's reply. That is the publisher's reply
// subject, or a relay subject if the publisher is in another account. send does not retain
// reply.
func (b *Broadcaster) send(subject, reply string, publish func(reply string) error) *status.Error {
	relayed := fromOtherAccount(reply)
	if reply != "" {
		b.recent.record(sendRecord{reply, relayed, time.Now()})
	}
	// Check after recording the send, so that StreamFailed notifies every publisher that passes
	// this check.
	if err := b.opts.Storable(); err != nil {
		return status.ErrUnavailable.Withf("%v: publish again with the same id", err)
	}
	if relayed {
		reply = b.relay.expect(reply)
	}
	b.counts.forwarded.Add(1) // count before the acknowledgement can arrive
	err := publish(reply)
	if err == nil {
		return nil
	}
	b.counts.forwarded.Add(^uint64(0))
	if relayed {
		b.relay.release()
	}
	b.opts.Logger.Warn("failed to forward status to the stream", "subject", subject, "error", err)
	return status.ErrUnavailable.Withf("the status cannot be stored at the moment: publish again with the same id")
}

// originalSubject returns the subject that the publisher used, before the account's mapping
// rewrote it to submit.<node>.<conversation>.<category>.<letters>.
func originalSubject(subject string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(subject, "submit."), ".")
	id, rest, _ := strings.Cut(rest, ".")
	category, _, _ := strings.Cut(rest, ".")
	return "status." + id + "." + category
}

// reject sends the error to the publisher, or logs it if there is no usable reply subject.
func (b *Broadcaster) reject(r *rawSubmission, refusal *status.Error) {
	b.rejectMsg(r.copy().Msg, refusal)
}

// rejectMsg is like reject, for a parsed message.
func (b *Broadcaster) rejectMsg(m *nats.Msg, refusal *status.Error) {
	subject := m.Subject
	reply := m.Reply
	b.counts.countRejection(refusal)
	b.reportRejection(m, refusal)
	if refusal.Retryable() {
		b.reportLoss(m, refusal)
		b.reportTurnedAway(m)
	}
	if !isAllowedReplySubject(reply) {
		b.counts.unanswered.Add(1)
		b.opts.Logger.Warn("rejected a status that has no reply subject", "subject", originalSubject(subject), "reason", refusal.Description, "err_code", refusal.ErrCode)
		return
	}
	if err := b.nc.Publish(reply, refusal.Response()); err != nil {
		b.counts.unanswered.Add(1)
		b.opts.Logger.Warn("failed to reply to a rejected status", "subject", originalSubject(subject), "reason", refusal.Description, "error", err)
	}
}

func wireError(err error) *status.Error {
	if refusal, ok := errors.AsType[*status.Error](err); ok {
		return refusal
	}
	return status.ErrUnavailable.Withf("the status could not be validated")
}
