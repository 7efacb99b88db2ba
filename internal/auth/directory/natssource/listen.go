package natssource

import (
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
)

// listen receives change notifications until Stop.
func (s *Source) listen(sub *nats.Subscription, listener directory.ChangeListener) {
	defer func() { _ = sub.Unsubscribe() }() // closing the connection would end it anyway
	for {
		m, err := sub.NextMsgWithContext(s.tasks.Context())
		switch {
		case s.tasks.Context().Err() != nil:
			return
		case errors.Is(err, nats.ErrSlowConsumer): // messages were dropped
			listener.Changed(directory.Change{})
		case err != nil:
			s.opts.Logger.Error("stopped receiving directory change notifications", "error", err)
			return
		case len(m.Data) > 0: // an empty message is a heartbeat, and must not recheck all access
			listener.Changed(s.parseChange(m))
		}
	}
}

// parseChange parses a notification. An invalid one is treated as a change to everything.
func (s *Source) parseChange(m *nats.Msg) directory.Change {
	c, err := wire.ParseChange(m.Data)
	if err != nil {
		s.opts.Logger.Warn("invalid directory change notification; rechecking all access", "subject", m.Subject, "error", err)
	}
	return c
}
