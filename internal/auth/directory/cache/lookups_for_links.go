package cache

import (
	"context"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// Affirms answers a query on which a permanent decision depends. A yes may be cached, but not beyond its
// time. A no always comes from the source, and Options.AcceptUnknown does not change it.
func (d *Directory) Affirms(ctx context.Context, q directory.Query) (bool, error) {
	reply, err := d.lookupWith(ctx, q, false)
	if err != nil || reply.OK {
		return reply.OK, err
	}
	reply, err = d.ask(ctx, q)
	return reply.OK, err
}

// KnownMembers returns the users whom the source has admitted to a conversation, as far as the cache
// remembers. They may have lost access since.
func (d *Directory) KnownMembers(id status.ConversationID) (users []status.UserID) {
	key := directory.SpellingKey(string(id))
	d.mu.Lock()
	defer d.mu.Unlock()
	for q := range d.replies.positive.byConversation[key] {
		if q.Conversation == id && q.User != "" {
			users = append(users, q.User)
		}
	}
	slices.Sort(users)
	return users
}
