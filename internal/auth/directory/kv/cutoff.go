package kv

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// SetCutoff stores a cutoff with a deleted id, for the conversations that will have it. It does nothing
// if the id has a conversation or a later cutoff.
func (d *Directory) SetCutoff(ctx context.Context, id status.ConversationID, c cutoff.Cutoff) error {
	_, err := d.edit(ctx, id, func(e *entry) (decision, error) {
		stored := cutoff.Parse(e.Cutoff)
		covered := stored.Covers(cutoff.Statuses, c.Statuses, c.Time) && stored.Covers(cutoff.Runs, c.Runs, c.Time)
		return decision{Write: isDeleteMarker(e) && !covered, Delete: true, Cutoff: c.String()}, nil
	})
	return err
}

// Cutoff implements cutoff.Lookup.
func (d *Directory) Cutoff(id status.ConversationID) cutoff.Cutoff {
	if d.Generation(id) == "" {
		return cutoff.Cutoff{}
	}
	return cutoffOf(d.bucket.Get(string(id)))
}

// Cutoffs returns the cutoff of every id that was ever deleted.
func (d *Directory) Cutoffs() map[status.ConversationID]cutoff.Cutoff {
	all := map[status.ConversationID]cutoff.Cutoff{}
	for id, e := range d.bucket.EverDeleted() {
		all[status.ConversationID(id)] = cutoffOf(e)
	}
	return all
}

// cutoffOf uses the time of creation for an id that release 0.5 has reused, because that stored no
// cutoff. An import can set any time, so one in the future is ignored.
func cutoffOf(e *entry) cutoff.Cutoff {
	if e.Cutoff == "" && e.Generation != "" && e.State == kvcache.Live && e.Value.Created.Before(time.Now()) {
		return cutoff.Before(e.Value.Created)
	}
	return cutoff.Parse(e.Cutoff)
}

// pinnedCutoff returns the Decision.Cutoff with which a change of Created leaves the cutoff as it is.
func pinnedCutoff(e *entry) string {
	if e.Cutoff != "" || e.Generation == "" {
		return ""
	}
	return cutoffOf(e).String()
}
