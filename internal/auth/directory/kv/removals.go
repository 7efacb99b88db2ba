package kv

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// Removals are the users and categories that changes have taken from conversations.
type Removals = map[revocation.Removal]revocation.Note

// OnRemoval registers record, which keeps a restore from undoing removals. It is called when they are in
// effect, so that its failure cannot prevent them. Call it before the first write.
func (d *Directory) OnRemoval(record func(context.Context, Removals) error) {
	d.recordRemovals = record
}

// Markers returns the bucket's delete markers.
func (d *Directory) Markers() kvcache.Markers { return d.bucket }

// RemovalsBetween returns what a conversation has lost from one state to a later one.
func RemovalsBetween(before, after directory.Conversation, generation string, at time.Time) Removals {
	all := Removals{}
	add := func(kind revocation.RemovalKind, name string, newOwner status.UserID) {
		removal := revocation.Removal{Kind: kind, Conversation: before.ID, Generation: generation, Name: name}
		all[removal] = revocation.Note{At: at, NewOwner: newOwner}
	}
	if before.Owner != after.Owner {
		add(revocation.RemovedOwner, string(before.Owner), after.Owner)
	}
	for _, user := range append([]status.UserID{before.Owner}, before.Members...) {
		if !after.Admits(user) {
			add(revocation.RemovedMember, string(user), "")
		}
	}
	for _, category := range before.Categories {
		if !after.HasCategory(category) {
			add(revocation.RemovedCategory, string(category), "")
		}
	}
	return all
}

// removalsOf also covers names that the conversation lacked, because the request may be a retry.
func removalsOf[T ~string](kind revocation.RemovalKind, id status.ConversationID, generation string, names []T) Removals {
	all := Removals{}
	for _, name := range names {
		removal := revocation.Removal{Kind: kind, Conversation: id, Generation: generation, Name: string(name)}
		all[removal] = revocation.Note{At: time.Now()}
	}
	return all
}

func (d *Directory) record(ctx context.Context, removals Removals) error {
	if d.recordRemovals == nil || len(removals) == 0 {
		return nil
	}
	if err := d.recordRemovals(ctx, removals); err != nil {
		return fmt.Errorf("%w: %w", directory.ErrUnavailable, err)
	}
	return nil
}
