package kv

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

var errNotPurged = errors.New("the id belongs to a deleted conversation")

// BeforeReuse registers purge, which must remove a deleted conversation's data. Create and Import
// reuse an id only if purge has succeeded since its latest deletion. It may be called concurrently.
func (d *Directory) BeforeReuse(purge func(context.Context, status.ConversationID) error) {
	d.purge.Store(&purge)
}

// InUseSince says when this directory has replaced another kind. Call it before the first write.
//
// Other kinds let services publish to a deleted id again. So what is stored for an id that was deleted before
// that time is no leftover, and reusing the id keeps it. The id's cutoff still hides what was deleted.
func (d *Directory) InUseSince(t time.Time) { d.inUseSince = t }

func (d *Directory) mayHaveLeftovers(e *entry) bool {
	deleted := cutoff.Parse(e.Cutoff).Time
	return isDeleteMarker(e) && (deleted.IsZero() || !deleted.Before(d.inUseSince))
}

// reuse tracks one write of an id that may have been deleted, by the generations of delete markers.
type reuse struct{ found, purged string }

// checkReuse returns errNotPurged if a write over e has to call prepareReuse first.
func (d *Directory) checkReuse(r *reuse, e *entry) error {
	if !d.mayHaveLeftovers(e) || e.Generation == r.purged || d.purge.Load() == nil {
		return nil
	}
	r.found = e.Generation
	return errNotPurged
}

func (d *Directory) prepareReuse(ctx context.Context, id status.ConversationID, r *reuse) error {
	r.purged = r.found
	return (*d.purge.Load())(ctx, id)
}

func isDeleteMarker(e *entry) bool { return e.State == kvcache.Absent && e.Revision > 0 }

// WasDeleted reports whether the conversation existed and was deleted, in which case some of
// its data may remain.
func (d *Directory) WasDeleted(_ context.Context, id status.ConversationID) (bool, error) {
	return isDeleteMarker(d.bucket.Get(string(id))), nil
}

// WasDeletedByRequest is false if the id was never deleted, or a restore has dropped its conversation. Such a
// marker has no generation of its own. It does not block.
func (d *Directory) WasDeletedByRequest(id status.ConversationID) bool {
	return wasDeletedByRequest(d.bucket.Get(string(id)))
}

func wasDeletedByRequest(e *entry) bool {
	return e.Generation != "" && e.Generation != strconv.FormatUint(e.Revision, 10)
}

// Exists reports whether the conversation exists now, whichever node has created it.
func (d *Directory) Exists(ctx context.Context, id status.ConversationID) (bool, error) {
	err := d.Confirm(ctx, id)
	return d.bucket.Get(string(id)).State != kvcache.Absent, translateError(id, err)
}

// Generation tells apart the conversations that have had an id. It is empty for the first, and does
// not block.
func (d *Directory) Generation(id status.ConversationID) string {
	return d.bucket.Generation(string(id))
}

// MarkDeleted begins a new generation of an id, for a conversation of an external directory.
func (d *Directory) MarkDeleted(ctx context.Context, id status.ConversationID) error {
	_, err := d.edit(ctx, id, func(*entry) (decision, error) { return decision{Write: true, Delete: true}, nil })
	return err
}
