package gateway

import (
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Sessions returns this node's logged-in connections, ordered by ID.
func (g *Gateway) Sessions(f session.Filter) []session.Info { return g.hub.Sessions(f) }

// ConversationUse returns the conversation's subscribers on this node.
func (g *Gateway) ConversationUse(c status.ConversationID) session.Usage {
	return g.hub.ConversationUse(c)
}

// Kick closes the user's connections on this node and returns their number. It also drops the
// user's cached grants, so that the next login is authorized again. reason is sent in the close
// frame; if it is empty, a default is used. by names the actor in the audit log.
func (g *Gateway) Kick(user status.UserID, reason, by string) int {
	g.access.InvalidateGrants(user)
	return g.hub.Kick(user, reason, by)
}
