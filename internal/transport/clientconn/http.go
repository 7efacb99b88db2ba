package clientconn

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// HTTPTransport has the Transport methods that are the same for every session that serves one
// HTTP request. Embed it.
type HTTPTransport struct{}

// TransportName implements Transport. All HTTP sessions are reported as "sse".
func (HTTPTransport) TransportName() string { return "sse" }

// CloseReason implements Transport.
func (HTTPTransport) CloseReason(closing clienterr.CloseReason) (reason string, code int) {
	if closing.HTTPError == nil {
		return closing.Reason, 0
	}
	return closing.HTTPError.Description, closing.HTTPError.Code
}

// CloseTimeout implements Transport. An HTTP client does not reply to the end of a response.
func (HTTPTransport) CloseTimeout() time.Duration { return 0 }

// LogInWithBearer calls LogIn with the token of an HTTP request, which may be empty. Operators see
// lang as the client's language.
func (s *Session) LogInWithBearer(token, lang string) error {
	if token == "" {
		return clienterr.End(clienterr.CloseDenied(clienterr.ReasonNoBearer))
	}
	return s.LogIn(session.Login{Token: token, Lang: lang}, "")
}

// GrantedCategories returns the categories of a conversation that the grant allows one by one.
func (s *Session) GrantedCategories(c status.ConversationID) (granted []status.Category) {
	grant := s.Grant()
	for _, name := range s.Categories(c) {
		if category := status.Category(name); grant.CanSubscribe(status.Subject(c, category), "") {
			granted = append(granted, category)
		}
	}
	return granted
}

// ServeAndWait is like Serve, but returns only when the session has ended.
func (h *Hub) ServeAndWait(s *Session) bool {
	if !h.register(s) {
		return false
	}
	defer h.running.Done()
	s.serve()
	return true
}

// ClosingFor converts a request's error, which may be nil, to the reason for closing its session.
func ClosingFor(err error) clienterr.CloseReason {
	if end, ok := errors.AsType[*clienterr.EndError](err); ok {
		return end.CloseReason
	}
	if e, ok := errors.AsType[*status.Error](err); ok {
		return clienterr.CloseError(e)
	}
	if err != nil {
		return clienterr.CloseTransient(clienterr.ReasonUnavailable)
	}
	return clienterr.CloseNormal()
}
