package kv

import (
	"cmp"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// RecentOfUser returns up to limit conversations that the user owns or is a member of, the
// most recently created or changed first.
func (d *Directory) RecentOfUser(user status.UserID, limit int) []status.ConversationID {
	var all []*entry
	d.bucket.Read(func(get func(string) *entry, index kvcache.Index[directory.Conversation]) {
		for _, id := range index.(userIndex)[user] {
			all = append(all, get(string(id)))
		}
	})
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(b.Revision, a.Revision) })
	ids := make([]status.ConversationID, min(limit, len(all)))
	for i := range ids {
		ids[i] = all[i].Value.ID
	}
	return ids
}

// CachedUsers returns the conversation's owner and members as this node last saw them, without
// waiting. Both are empty if there is no such conversation. Do not modify members.
func (d *Directory) CachedUsers(id status.ConversationID) (owner status.UserID, members []status.UserID) {
	if e := d.bucket.Get(string(id)); e.State == kvcache.Live {
		return e.Value.Owner, e.Value.Members
	}
	return "", nil
}
