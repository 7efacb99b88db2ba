package gateway

import (
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// AccessChanged is DirectoryChanged for a conversation whose statuses stay.
func (g *Gateway) AccessChanged(c status.ConversationID) {
	g.notifyLatestFeeds(directory.Change{Conversation: c})
	g.access.Changed(c)
}
