package clientconn

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// MayPublish authorizes a PUB. A request to the edge can extend the grant, as a SUB does.
func (s *Session) MayPublish(subject string) clienterr.Refusal {
	return access.Publish(s.Grant(), subject, func(g *session.Grant) (*session.Grant, clienterr.Refusal) {
		return s.join(subject, g, func() clienterr.Refusal { return clienterr.Refusal{} })
	})
}

// CheckRequestLimit returns a refusal if too many requests are pending.
func (s *Session) CheckRequestLimit() clienterr.Refusal {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests < s.hub.opts.MaxRequests {
		return clienterr.Refusal{}
	}
	return clienterr.Refusal{Metric: metrics.RefusalRequests, Limit: "requests", Reason: clienterr.ReasonTooManyRequests(s.hub.opts.MaxRequests)}
}

// Forward sends an authorized edge.<c>.<verb> request to the edge under the user's name. The
// reply is passed to to, or discarded if to is nil.
func (s *Session) Forward(subject string, body []byte, to relay.Receiver) error {
	if to != nil {
		to = &grantedReply{Receiver: to, session: s, subject: subject}
	}
	err := s.hub.deps.Relay.Forward(s, s.Grant().User, subject, s.requestHeader(subject), s.narrowOlderRequest(subject, body), to)
	if err != nil {
		s.hub.opts.Logger.Error("failed to forward request", "subject", subject, "error", err)
	}
	return err
}

// requestHeader returns the header that identifies the token in a run request, which is
// authorized again when it commits. It is nil for other requests.
func (s *Session) requestHeader(subject string) nats.Header {
	if !strings.HasSuffix(subject, "."+status.EdgeRun) {
		return nil
	}
	claims := identity.RevocableClaims(s.Login().Token)
	if claims == nil {
		return nil
	}
	return nats.Header{credential.HeaderToken: {claims.Encode()}}
}

// AddPendingRequests implements relay.Requester.
func (s *Session) AddPendingRequests(c status.ConversationID, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests += n
	if c == "" {
		return
	}
	if s.pendingRequests == nil {
		s.pendingRequests = map[status.ConversationID]int{}
	}
	s.pendingRequests[c] += n
	if s.pendingRequests[c] <= 0 {
		delete(s.pendingRequests, c)
	}
	s.touchLocked(c)
}
