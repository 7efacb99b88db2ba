package runs

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// opDelete is not in runop.All, because only the admin service may send it.
const opDelete = "delete"

// deletedRun is the reply to DeleteRun.
type deletedRun struct {
	ID           string                `json:"id"`
	Conversation status.ConversationID `json:"conversation"`
	Steps        int                   `json:"deleted_steps"`
}

// DeleteRun stops and removes a run with its steps and their statuses. After an error with a code of
// 500 or more, some statuses may be gone, and a retry deletes the rest.
func (s *Service) DeleteRun(ctx context.Context, c status.ConversationID, run string) ([]byte, *status.Error) {
	if !status.ValidRunID(run) {
		return nil, status.ErrBadRequest.Withf("run is %s: use 1 to 256 bytes of text without control characters",
			status.Quote(run))
	}
	return s.do(ctx, call{Conversation: c, Sender: Sender{Role: RoleOperator}, Request: status.RunRequest{Op: opDelete, Run: run}})
}

// deleteRun is Service.DeleteRun on the owner. The records go last, so that a retry finds the run.
func (s *sweeper) deleteRun(ctx context.Context, c status.ConversationID, id string) (deletedRun, error) {
	if err := s.checkSpace(); err != nil {
		return deletedRun{}, err
	}
	entries, err := s.freeze(c, id)
	if err != nil {
		return deletedRun{}, err
	}
	defer s.unfreeze(entries)
	if err := stepsFirst(entries, s.endForDeletion); err != nil {
		return deletedRun{}, err
	}
	records, spans, err := s.deletionEvents(ctx, entries)
	if err != nil {
		return deletedRun{}, err
	}
	if err := s.endLinks(ctx, c, entries); err != nil {
		return deletedRun{}, err
	}
	if err := s.deleteStatuses(ctx, c, entries, spans); err != nil {
		s.deps.Logger.Warn("failed to delete the statuses of a run", "conversation", string(c), "error", err)
		return deletedRun{}, err
	}
	var events []*state.Record
	for _, e := range entries {
		if !e.Tombstone {
			events = append(events, records[e])
		}
	}
	reply := deletedRun{ID: id, Conversation: c, Steps: len(events) - 1}
	return reply, s.replaceWithTombstones(entries, records, events)
}

// endLinks keeps the links to deleted runs from showing later runs with their ids.
func (s *sweeper) endLinks(ctx context.Context, c status.ConversationID, entries []*catalog.Entry) error {
	if s.deps.EndLinks == nil {
		return nil
	}
	var ids []string
	for _, e := range entries {
		ids = append(ids, e.ID)
	}
	return s.deps.EndLinks(ctx, c, ids)
}

// replaceWithTombstones replaces a run, which is the last entry, and its steps. It publishes the events
// that report their deletion.
func (s *sweeper) replaceWithTombstones(
	entries []*catalog.Entry, records map[*catalog.Entry]*state.Record, events []*state.Record,
) error {
	root := entries[len(entries)-1]
	lock, unlock := s.table.deletions.lockForDeletion(root.Conversation)
	defer unlock()
	if root.Deleted { // it has expired meanwhile, or its conversation was deleted
		return nil
	}
	err := s.forget(entries, func(e *catalog.Entry) {
		keepsParent := e == root && e.Parent() != nil
		s.writer.removeLocked(e)
		startedAt := s.table.catalog.StartTime(time.Now())
		records[e] = new(records[e].AsTombstone(keepsParent, startedAt))
		s.table.catalog.Add(catalog.NewEntry(records[e], 0))
	})
	if err != nil {
		return err
	}
	lock.narrowTo(entries...)
	// Viewers get the run again after the event, so it must have left memory by then.
	if err := journal.SharingCommits(events, s.publishDeletion); err != nil {
		return s.failOn(err)
	}
	return s.failOn(s.writeTombstones(entries, records))
}

// writeTombstones leaves nothing in RUNS of a run and its steps but the given records.
func (s *sweeper) writeTombstones(entries []*catalog.Entry, records map[*catalog.Entry]*state.Record) error {
	replaced, err := s.store.Strip(s.ctx, keysOf(entries))
	if err != nil {
		return err
	}
	err = stepsFirst(entries, func(e *catalog.Entry) error {
		_, _, err := s.store.WriteRecord(s.ctx, records[e], replaced[keyOf(e)], nil)
		return err
	})
	if err == nil {
		err = s.store.RemoveReplaced(s.ctx, slices.Collect(maps.Values(replaced))...)
	}
	if err != nil {
		return err
	}
	return s.store.CommitRuns(s.ctx)
}

// removeTombstone frees the id of a deleted run.
func (s *sweeper) removeTombstone(c status.ConversationID, id string) error {
	lock, unlock := s.table.deletions.lockForDeletion(c)
	defer unlock()
	s.table.mu.Lock()
	e := s.table.catalog.Lookup(c, id)
	removable := e != nil && e.Tombstone && !e.Deleting
	s.table.mu.Unlock()
	if !removable {
		return nil
	}
	var gone forgotten
	if err := s.forgetWithSteps(e, &gone); err != nil {
		return err
	}
	lock.narrowTo(gone.all()...)
	return s.remove(gone)
}

// freeze returns the steps of a run, followed by the run. It stops their workers, and keeps them from restarting.
func (s *sweeper) freeze(c status.ConversationID, id string) ([]*catalog.Entry, error) {
	_, unlock := s.table.deletions.lockForDeletion(c)
	defer unlock()
	entries, err := s.markDeleting(c, id)
	if err != nil {
		return nil, err
	}
	return entries, s.leaveTombstones(entries) // a failure ends the term
}

func (s *sweeper) markDeleting(c status.ConversationID, id string) ([]*catalog.Entry, error) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	e := s.table.catalog.Lookup(c, id)
	if e == nil || e.Tombstone {
		return nil, state.NotFoundError(id)
	}
	entries := append(slices.Clone(e.Steps()), e)
	if slices.ContainsFunc(entries, func(e *catalog.Entry) bool { return e.Deleting }) {
		return nil, deletingError(id)
	}
	for _, e := range entries {
		e.Deleting = true
	}
	return entries, nil
}

// endForDeletion returns when a run has published its last status.
func (s *sweeper) endForDeletion(e *catalog.Entry) error {
	s.table.mu.Lock()
	r := s.table.loaded[e]
	s.table.mu.Unlock()
	if r == nil {
		return nil
	}
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if err := s.writer.failIfInterrupted(r); err != nil {
		return err
	}
	rec, err := s.writer.followUp(r, r.rec) // a cancelled run may have waited for its steps
	if err != nil || rec.State.Ended() {
		return err
	}
	return s.writer.commit(r, rec.Deleted(time.Now()), nil)
}

func (s *sweeper) unfreeze(entries []*catalog.Entry) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	for _, e := range entries {
		e.Deleting = false
	}
}

func deletingError(id string) *status.Error {
	return status.ErrUnavailable.Withf("run %q is being deleted: retry", id)
}

// deletionEvents returns a record for each run, whose pending event reports the deletion, and where the runs'
// statuses are. It waits for the status that reports a run's end, which must be deleted too.
func (s *sweeper) deletionEvents(ctx context.Context, entries []*catalog.Entry) (map[*catalog.Entry]*state.Record, state.Spans, error) {
	records := map[*catalog.Entry]*state.Record{}
	var spans state.Spans
	err := journal.InParallel(entries, func(e *catalog.Entry) error {
		r, err := s.table.load(ctx, e)
		if err != nil {
			return err
		}
		r.writeMu.Lock()
		defer r.writeMu.Unlock()
		s.table.mu.Lock()
		defer s.table.mu.Unlock()
		records[e] = new(r.rec.Removed(time.Now()))
		if r.rec.LostWrites(s.stream.WritesLostAt) != "" {
			spans = state.Everywhere()
		}
		if !e.Tombstone {
			for _, span := range r.spans {
				spans.Add(span[0], span[1])
			}
		}
		return nil
	})
	return records, spans, err
}

func (s *sweeper) deleteStatuses(ctx context.Context, conversation status.ConversationID, entries []*catalog.Entry, spans state.Spans) error {
	ids := map[string]bool{}
	for _, e := range entries {
		ids[e.ID] = true
	}
	found, full, err := s.store.FindStatuses(ctx, conversation, ids, spans)
	if err != nil {
		return err
	}
	manager, err := s.deps.ConnectManager()
	if err != nil {
		return err
	}
	defer manager.Close()
	if len(full) > 0 {
		s.markMu.Lock()
		err = journal.MarkTruncated(ctx, manager, full)
		s.markMu.Unlock()
	}
	if err != nil {
		return err
	}
	return s.store.DeleteStatuses(ctx, manager, conversation, found)
}

func (s *sweeper) publishDeletion(rec *state.Record) error {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	m, err := eventMessage(rec)
	if err != nil {
		return err
	}
	seq, err := s.store.PublishAndWait(ctx, m)
	if err == nil {
		err = s.store.CommitStatuses(s.ctx)
	}
	if err != nil {
		return err
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.table.lastSeq = max(s.table.lastSeq, seq) // a new run with the same id begins after it
	return nil
}
