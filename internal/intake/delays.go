package intake

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// delay is a result of Delays.Hold.
type delay func()

func (d delay) end() {
	if d != nil {
		d()
	}
}

func (b *Broadcaster) beginDelay(c status.ConversationID, cat status.Category, payload []byte) delay {
	if c == "" {
		return nil
	}
	return b.deps.Delays.Hold(c, cat, payload)
}

// reportTurnedAway reports a message that gets a temporary error as a sign of life.
func (b *Broadcaster) reportTurnedAway(m *nats.Msg) {
	if c, cat, err := b.parse(m.Subject); err == nil {
		b.beginDelay(c, cat, m.Data).end()
	}
}
