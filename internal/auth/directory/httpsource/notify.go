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

// HandleWebhook verifies and applies a posted change notification, which is signed in the same
// way as lookups. An error that wraps webhook.ErrForged must not be shown to the sender. Any
// other error explains to the backend what is wrong with the notification.
func (s *Source) HandleWebhook(h http.Header, body []byte) error {
	if strings.HasPrefix(h.Get(webhook.HeaderID), requestIDPrefix) {
		return webhook.ErrReplayed
	}
	if err := s.inbox.Verify(time.Now(), s.creds.Load().secrets, h, body); err != nil {
		return err
	}
	c, err := wire.ParseChange(body)
	if err != nil {
		return fmt.Errorf("change notification rejected: %w", err)
	}
	s.notify(c)
	return nil
}

// notify passes a change to the listener.
func (s *Source) notify(c directory.Change) {
	s.listenerMu.Lock()
	defer s.listenerMu.Unlock()
	if s.listener != nil {
		s.listener.Changed(c)
	}
}
