package phoenix

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// failure is the response object of an error reply.
type failure struct {
	Reason     string         `json:"reason"`
	Code       clienterr.Code `json:"code"`
	Message    string         `json:"message"`
	RetryAfter int            `json:"retry_after,omitempty"` // seconds
}

const (
	reasonUnauthorized      = "unauthorized"
	reasonTooManyCategories = "too_many_categories"
)

func invalidPayload(format string, args ...any) *failure {
	return &failure{Reason: "invalid_payload", Code: "bad_request", Message: fmt.Sprintf(format, args...)}
}

func invalidCategories(format string, args ...any) *failure {
	return &failure{Reason: "invalid_categories", Code: "bad_category", Message: fmt.Sprintf(format, args...)}
}

func unknownEvent(event string) *failure {
	return &failure{Reason: "unknown_event", Code: "bad_request", Message: fmt.Sprintf(
		"unknown event %s: use subscribe_categories, unsubscribe_categories or get_subscriptions", status.Quote(event))}
}

// unmatchedTopic and tooManyChannels use the same reasons as Phoenix itself.

func unmatchedTopic() *failure {
	return &failure{Reason: "unmatched topic", Code: "not_served", Message: "the topic is not joined: join status:<conversation> first"}
}

func tooManyChannels() *failure {
	return &failure{Reason: "too many channels joined", Code: "too_many_conversations", Message: fmt.Sprintf(
		"this socket has %d channels, which is its limit: leave one first", maxChannels)}
}

func tooManyRequests() *failure {
	return &failure{Reason: "rate_limited", Code: "too_many_requests", Message: "too many requests wait for a reply", RetryAfter: 1}
}

func unavailable() *failure { return failureOf(clienterr.CloseTransient(clienterr.ReasonUnavailable)) }

// failureOf converts the reason for closing a session to an error reply.
func failureOf(closing clienterr.CloseReason) *failure {
	e := closing.HTTPError
	if e == nil { // the socket is closing
		return unavailable()
	}
	f := &failure{Reason: "unavailable", Code: closing.ErrorCode, Message: e.Description}
	switch {
	case e.ErrCode == status.ErrTooManyCategories.ErrCode:
		f.Reason = reasonTooManyCategories
	case e.Code == http.StatusTooManyRequests:
		f.Reason = "rate_limited"
		f.RetryAfter = cmp.Or(closing.RetryAfter, 1)
	case e.Code == http.StatusUnauthorized, e.Code == http.StatusForbidden, e.Code == http.StatusNotFound:
		f.Reason = reasonUnauthorized
	}
	return f
}

// refuse records a refusal in the metrics and the audit log, and translates it.
func (s *Socket) refuse(subject string, r clienterr.Refusal) *failure {
	r = r.WithDefaultReason()
	s.RecordRefusal(subject, r)
	return failureOf(clienterr.CloseRefused(r))
}

var emptyObject = []byte("{}")

func (s *Socket) send(f frame) { s.Outbox().Put(s.format.append(nil, f)) }

func (s *Socket) reply(to frame, outcome string, response any) {
	payload := fmt.Appendf(nil, `{"status":%q,"response":%s}`, outcome, marshal(response))
	s.send(frame{to.joinRef, to.ref, to.topic, "phx_reply", payload})
}

func (s *Socket) replyOK(to frame, response any) { s.reply(to, "ok", response) }

func (s *Socket) replyError(to frame, f *failure) { s.reply(to, "error", f) }
