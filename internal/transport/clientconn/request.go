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

// MayPublish decides on a PUB, which may be a request to the edge: that has the grant
// grow as a SUB does.
func (b *Browser) MayPublish(subject string) clienterr.Refusal {
	return access.Publish(b.Grant(), subject, func(g *session.Grant) (*session.Grant, clienterr.Refusal) {
		return b.join(subject, g, func() clienterr.Refusal { return clienterr.Refusal{} })
	})
}

// MayAsk is a refusal when too many requests wait for an answer.
func (b *Browser) MayAsk() clienterr.Refusal {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.requests < b.hub.opts.MaxRequests {
		return clienterr.Refusal{}
	}
	return clienterr.Refusal{Why: metrics.RefusalRequests, Limit: "requests", Reason: clienterr.ReasonTooManyRequests(b.hub.opts.MaxRequests)}
}

// Forward sends a request, edge.<c>.<verb>, that was let pass to the edge, with the
// user's name. The answer is for to, or for nobody if that is nil.
func (b *Browser) Forward(subject string, body []byte, to relay.Receiver) error {
	err := b.hub.deps.Relay.Forward(b, b.Grant().User, subject, b.headerFor(subject), body, to)
	if err != nil {
		b.hub.opts.Logger.Error("failed to forward request", "subject", subject, "error", err)
	}
	return err
}

// headerFor identifies the token in a run request, which is authorized again when it commits.
func (b *Browser) headerFor(subject string) nats.Header {
	if !strings.HasSuffix(subject, "."+status.EdgeRun) {
		return nil
	}
	claims := identity.RevocableClaims(b.Login().Token)
	if claims == nil {
		return nil
	}
	return nats.Header{credential.HeaderToken: {claims.Encode()}}
}

// Asking implements relay.Asker.
func (b *Browser) Asking(c status.ConversationID, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests += n
	if c == "" {
		return
	}
	if b.asking == nil {
		b.asking = map[status.ConversationID]int{}
	}
	if b.asking[c] += n; b.asking[c] <= 0 {
		delete(b.asking, c)
	}
	b.usedLocked(c)
}
