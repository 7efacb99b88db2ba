package broadcaster

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// delayReceiver is an optional interface that Runs may implement, so that a worker whose messages
// wait here does not count as silent. Delayed takes an unvalidated status or run request, and keeps
// no reference to it. It returns nil or a function to call after the wait. Neither may block.
type delayReceiver interface {
	Delayed(c status.ConversationID, cat status.Category, payload []byte) (done func())
}

// delay is a result of Delayed.
type delay func()

func (d delay) end() {
	if d != nil {
		d()
	}
}

func (b *Broadcaster) beginDelay(c status.ConversationID, cat status.Category, payload []byte) delay {
	if b.delays == nil || c == "" {
		return nil
	}
	return b.delays.Delayed(c, cat, payload)
}

// reportTurnedAway reports a message that gets a temporary error as a sign of life.
func (b *Broadcaster) reportTurnedAway(m *nats.Msg) {
	if c, cat, err := b.parse(m.Subject); err == nil {
		b.beginDelay(c, cat, m.Data).end()
	}
}
