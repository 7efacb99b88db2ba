package kv

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// SetCutoff stores a cutoff with a deleted id, for the conversations that will have it. It does nothing
// if the id has a conversation or a later cutoff.
func (d *Directory) SetCutoff(ctx context.Context, id status.ConversationID, c cutoff.Cutoff) error {
	return d.setCutoff(ctx, id, c, func(*entry) string { return c.String() })
}

// ExtendCutoff is SetCutoff for the purge that precedes a reuse. That is no deletion, so IsDeletedWork stays, unless
// the deletion had failed before its first cutoff.
func (d *Directory) ExtendCutoff(ctx context.Context, id status.ConversationID, c cutoff.Cutoff) error {
	return d.setCutoff(ctx, id, c, func(e *entry) string {
		if e.Cutoff == "" && wasDeletedByRequest(e) {
			return c.String()
		}
		return c.Extending(e.Cutoff)
	})
}

func (d *Directory) setCutoff(ctx context.Context, id status.ConversationID, c cutoff.Cutoff, encode func(*entry) string) error {
	_, err := d.edit(ctx, id, func(e *entry) (decision, error) {
		stored := cutoff.Parse(e.Cutoff)
		covered := stored.Covers(cutoff.Statuses, c.Statuses, c.Time) && stored.Covers(cutoff.Runs, c.Runs, c.Time)
		return decision{Write: isDeleteMarker(e) && !covered, Delete: true, Cutoff: encode(e)}, nil
	})
	return err
}

// EnforceCutoff returns when every node that still delivers statuses has called its listeners for the
// id's cutoff. SetCutoff does not wait for that.
func (d *Directory) EnforceCutoff(ctx context.Context, id status.ConversationID) error {
	return translateError(id, d.bucket.Enforce(ctx, string(id)))
}

// Cutoff implements cutoff.Lookup.
func (d *Directory) Cutoff(id status.ConversationID) cutoff.Cutoff {
	if d.Generation(id) == "" {
		return cutoff.Cutoff{}
	}
	return cutoff.Parse(d.bucket.Get(string(id)).Cutoff)
}

// DeletedUntil returns cutoff.DeletedUntil for an id, or the zero time. It does not block.
func (d *Directory) DeletedUntil(id status.ConversationID) time.Time {
	return cutoff.DeletedUntil(d.bucket.Get(string(id)).Cutoff)
}

// IsDeletedWork is cutoff.CoversWork for an id. It does not block.
func (d *Directory) IsDeletedWork(id status.ConversationID, began time.Time) bool {
	return cutoff.CoversWork(d.bucket.Get(string(id)).Cutoff, began)
}

// Cutoffs returns the cutoff of every id whose deletion is remembered.
func (d *Directory) Cutoffs() map[status.ConversationID]cutoff.Cutoff {
	all := map[status.ConversationID]cutoff.Cutoff{}
	for id, e := range d.bucket.EverDeleted() {
		all[status.ConversationID(id)] = cutoff.Parse(e.Cutoff)
	}
	return all
}
