package intake

import (
	"strings"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// parseSubject is like status.ParseSubmitSubject, but also accepts status.RunRequests as the category.
func (s *Service) parseSubject(subject string) (status.ConversationID, status.Category, error) {
	c, cat, err := status.ParseSubmitSubject(subject)
	if err == nil {
		return c, cat, err
	}
	if tokens := strings.SplitN(subject, ".", 5); len(tokens) >= 4 && tokens[3] == string(status.RunRequests) {
		tokens[3] = "workflow" // any valid category, to check the rest of the subject
		c, _, err = status.ParseSubmitSubject(strings.Join(tokens, "."))
		return c, status.RunRequests, err
	}
	return c, cat, err
}

func isValid(t *ingest.Target) bool { return t.Conversation != "" }

func isRunRequest(t *ingest.Target) bool { return t.Category == status.RunRequests }

func isStatus(t *ingest.Target) bool { return isValid(t) && !isRunRequest(t) }

// spellsConversation reports whether the subject has the form of those from account LIMITED.
func spellsConversation(t *ingest.Target) bool { return strings.Count(t.Subject, ".") > 3 }

// checkSubjects returns an error if the subject or the reply subject of a NATS message is invalid.
func (s *Service) checkSubjects(p *ingest.Published) *status.Error {
	if canReply(p) && !isAllowedReplySubject(textenc.BorrowString(p.Reply)) {
		return status.ErrBadReply.Withf("reply subject %s is not an inbox: use one that begins with _INBOX. or _INBOX_key.", status.Quote(string(p.Reply)))
	}
	if !isValid(p.Target) {
		_, _, err := s.parseSubject(p.Subject)
		return status.ErrBadSubject.Withf("subject %s is not status.<conversation>.<category>: %v", status.Quote(originalSubject(p.Subject)), err)
	}
	return nil
}

// isAllowedReplySubject reports whether a publisher may use reply for an acknowledgement
// or a rejection. The check is needed because the Service may also publish to the stream.
func isAllowedReplySubject(reply string) bool {
	return status.CanReply(reply, status.ReplyDefault, status.ReplyKey, status.ReplyImport)
}

// originalSubject returns the subject that the publisher used, before the account's mapping
// rewrote it to submit.<node>.<conversation>.<category>.<letters>.
func originalSubject(subject string) string {
	conversation, category := splitSubmitSubject(subject)
	return "status." + conversation + "." + category
}

// splitSubmitSubject does not validate, unlike parseSubject.
func splitSubmitSubject(subject string) (conversation, category string) {
	_, rest, _ := strings.Cut(strings.TrimPrefix(subject, "submit."), ".")
	conversation, rest, _ = strings.Cut(rest, ".")
	category, _, _ = strings.Cut(rest, ".")
	return conversation, category
}

// workerOf picks a worker by the FNV-1a hash of submit.<node>.<conversation>., ignoring the category.
func (s *Service) workerOf(subject string) *worker {
	hash := uint32(2166136261)
	dots := 0
	for i := 0; i < len(subject) && dots < 3; i++ {
		if subject[i] == '.' {
			dots++
		}
		hash = (hash ^ uint32(subject[i])) * 16777619
	}
	return s.workers[hash%uint32(len(s.workers))]
}
