package clientconn

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// HTTPTransport has the methods of Dialect that are the same for every session that serves one
// HTTP request. Embed it.
type HTTPTransport struct{}

// Transport implements Dialect. Operators see all such sessions under one released name.
func (HTTPTransport) TransportName() string { return "sse" }

// Told implements Dialect.
func (HTTPTransport) CloseReason(closing clienterr.CloseReason) (reason string, code int) {
	if closing.HTTPError == nil {
		return closing.Reason, 0
	}
	return closing.HTTPError.Description, closing.HTTPError.Code
}

// LastWait implements Dialect. An HTTP client does not reply to the end of a response.
func (HTTPTransport) CloseTimeout() time.Duration { return 0 }

// LogInWithBearer is LogIn for the token of an HTTP request, which may be empty. Operators see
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

// ServeAndWait is Serve that returns when the session has ended.
func (h *Hub) ServeAndWait(s *Session) bool {
	if !h.register(s) {
		return false
	}
	defer h.running.Done()
	s.serve()
	return true
}

// ClosingFor returns how a session ends whose request has finished with err, which may be nil.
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
