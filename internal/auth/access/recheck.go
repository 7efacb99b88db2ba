package access

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// RecheckAll rechecks every token, and if conversations is set every granted conversation, when
// changes after the given time may have been missed. When it returns, no client can receive
// data without being authorized.
//
// Clients that lost access are closed and must reconnect, because it is unknown which pending
// messages were published before the loss. This includes clients whose grant a review has
// shrunk since that time, because a review still lets earlier messages through.
func (a *Access) RecheckAll(since time.Time, conversations bool) {
	for _, c := range a.allCredentials() {
		c.closeIfRevoked()
		g := c.Grant()
		if g == nil {
			continue
		}
		lost := false
		if conversations {
			lost, _ = c.removeLostAccess(g.Conversations)
		}
		if lost || c.shrunkSince(since) {
			c.invalidate()
			c.closeAll(clienterr.CloseAccessLost())
		}
	}
}

func (c *Credential) shrunkSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.shrunkAt.Before(t)
}
