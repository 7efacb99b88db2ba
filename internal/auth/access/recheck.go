package access

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// LookAgain looks at everybody who is here, when changes may have been missed since then: at
// their tokens and, with conversations, at what they may see. It returns when nobody is given
// anything any more who may not have it. Who has lost something comes back without it: what
// was published before that, nobody can tell now. That is so as well if a review has found
// out before, which leaves to a browser what came until then.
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
