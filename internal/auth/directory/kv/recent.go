package kv

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// RecentOfUser returns the conversations that the user owns or is a member of, the most recently
// created or changed first, and for each a time at or before that change.
func (d *Directory) RecentOfUser(user status.UserID) (ids []status.ConversationID, changed []time.Time) {
	var all []*entry
	d.bucket.Read(func(get func(string) *entry, index kvcache.Index[directory.Conversation]) {
		for _, id := range index.(userIndex)[user] {
			all = append(all, get(string(id)))
		}
	})
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(b.Revision, a.Revision) })
	// The time of a change is not stored. It is after the creation of all that have a lower revision.
	ids = make([]status.ConversationID, len(all))
	changed = make([]time.Time, len(all))
	at := time.Unix(0, 0)
	now := time.Now()
	for i, e := range slices.Backward(all) {
		if created := e.Value.Created; created.After(at) && created.Before(now) {
			at = created
		}
		ids[i] = e.Value.ID
		changed[i] = at
	}
	return ids, changed
}

// CachedTitle returns the conversation's title as this node last saw it.
func (d *Directory) CachedTitle(id status.ConversationID) string {
	return d.bucket.Get(string(id)).Value.Title
}

// CachedUsers returns the conversation's owner and members as this node last saw them, without
// waiting. Both are empty if there is no such conversation. Do not modify members.
func (d *Directory) CachedUsers(id status.ConversationID) (owner status.UserID, members []status.UserID) {
	if e := d.bucket.Get(string(id)); e.State == kvcache.Live {
		return e.Value.Owner, e.Value.Members
	}
	return "", nil
}

// CachedCreation returns when a conversation was created, from memory, or the zero time if it is not stored.
func (d *Directory) CachedCreation(id status.ConversationID) time.Time {
	return d.bucket.Get(string(id)).Value.Created
}
