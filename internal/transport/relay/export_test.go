package relay

import (
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
)

// NewWithoutConn returns a relay without a NATS connection.
func NewWithoutConn(timeout time.Duration) *Relay {
	return &Relay{timeout: timeout, logger: slog.New(slog.DiscardHandler), prefix: "inbox.", pending: map[string]*pendingRequest{}}
}

// Register adds a pending request and returns its reply subject.
func (r *Relay) Register(a Requester, to Receiver) (reply string) { return r.register(a, "", to) }

// HandleReply injects a reply.
func (r *Relay) HandleReply(m *nats.Msg) { r.handleReply(m) }
