package runs

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// leaveTombstones is the first step of a deletion. From then on, the runs' workers get status.ErrRunDeleted. The
// caller must hold the deletionLock.
func (s *sweeper) leaveTombstones(entries []*catalog.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	now := time.Now()
	queuedUntil := state.Record{}.QueuedUntil(now)
	s.table.mu.Lock()
	for _, e := range entries {
		if r := s.table.loaded[e]; r != nil && r.rec.QueuedUntil(now).After(queuedUntil) {
			queuedUntil = r.rec.QueuedUntil(now)
		}
	}
	d := s.table.catalog.NewDeletion(entries, queuedUntil, now)
	s.table.mu.Unlock()
	if err := s.store.WriteTombstones(s.ctx, d); err != nil {
		return s.failOn(err)
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.table.catalog.AddDeletion(d)
	return nil
}

// isDeletedLocked reports whether work that names a run belongs to a deleted one. If the id has a new run, only
// the time at which the work began can tell. That time may be zero. e is the id's entry, or nil.
func (t *table) isDeletedLocked(c status.ConversationID, id string, e *catalog.Entry, began time.Time) bool {
	deletedAt := t.catalog.DeletedAt(c, id, e)
	if deletedAt.IsZero() {
		return false
	}
	isReused := e != nil && !e.Tombstone && e.Started > deletedAt.UnixNano()
	return !isReused || ingest.BeganBefore(began, deletedAt)
}

// checkDeleted returns an error if a call other than a start continues the work of a deleted run.
func (t *table) checkDeleted(c call) error {
	isWork := runop.ContinuesWork(c.Request) || runop.IsReadOfWork(c.Request, c.Began)
	if c.Role != RoleService || !isWork {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	id := c.Request.Run
	if t.isDeletedLocked(c.Conversation, id, t.catalog.Lookup(c.Conversation, id), c.Began) {
		return runop.DeletedError(id)
	}
	return nil
}

// checkStartLocked returns an error if a start continues the work of a deleted run. e is the id's entry, or nil.
func (t *table) checkStartLocked(c call, e *catalog.Entry) error {
	req := c.Request
	parent := t.catalog.Lookup(c.Conversation, req.Parent)
	for _, named := range []*catalog.Entry{e, parent} {
		if t.deps.isHidden(named) {
			return hiddenError(named.ID)
		}
	}
	if req.Parent != "" && t.isDeletedLocked(c.Conversation, req.Parent, parent, c.Began) {
		return runop.DeletedError(req.Parent)
	}
	if !t.isDeletedLocked(c.Conversation, req.Run, e, c.Began) {
		return nil
	}
	deletedAt := t.catalog.DeletedAt(c.Conversation, req.Run, e)
	isVacant := e == nil || e.Tombstone
	hasNewParent := parent != nil && parent.Started > deletedAt.UnixNano()
	isNewWork := hasNewParent || !runop.ContinuesWork(req)
	if isVacant && isNewWork && !ingest.BeganBefore(c.Began, deletedAt) {
		return nil
	}
	return runop.DeletedError(req.Run)
}
