package relay

import (
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
)

// NewWithoutConn makes a relay that hears nobody.
func NewWithoutConn(timeout time.Duration) *Relay {
	return &Relay{timeout: timeout, logger: slog.New(slog.DiscardHandler), prefix: "inbox.", pending: map[string]*pendingRequest{}}
}

// Await is a request of a.
func (r *Relay) Register(a Requester, to Receiver) (reply string) { return r.register(a, "", to) }

// Answer is an answer that comes.
func (r *Relay) HandleReply(m *nats.Msg) { r.handleReply(m) }
