package httpsource

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// Hear takes in a change that somebody has posted, signed as questions are. An error that
// wraps webhook.ErrForged is not for the sender to read; any other says to the back end
// what is wrong with the change.
func (s *Source) HandleWebhook(h http.Header, body []byte) error {
	if strings.HasPrefix(h.Get(webhook.HeaderID), requestIDPrefix) {
		return webhook.ErrReplayed
	}
	if err := s.inbox.Take(time.Now(), s.creds.Load().secrets, h, body); err != nil {
		return err
	}
	c, err := wire.ParseChange(body)
	if err != nil {
		return fmt.Errorf("change notification rejected: %w", err)
	}
	s.notify(c)
	return nil
}

// tell is what every change passes, whoever has told of it.
func (s *Source) notify(c directory.Change) {
	s.listenerMu.Lock()
	defer s.listenerMu.Unlock()
	if s.listener != nil {
		s.listener.Changed(c)
	}
}
