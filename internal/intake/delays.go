package intake

import (
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// delay is a result of Delays.Hold.
type delay func()

func (d delay) end() {
	if d != nil {
		d()
	}
}

func (s *Service) beginDelay(c status.ConversationID, cat status.Category, payload []byte) delay {
	if c == "" {
		return nil
	}
	return s.deps.Delays.Hold(c, cat, payload)
}

// reportTurnedAway reports a message that gets a temporary error as a sign of life.
func (s *Service) reportTurnedAway(p *ingest.Published) {
	s.beginDelay(p.Conversation, p.Category, p.Data).end()
}
