package runs

import (
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
)

// sweeper deletes runs: those that the catalog expires or evicts, and those of deleted conversations.
type sweeper struct {
	*term
	table   *table
	storage *storage
	batcher *batcher
	writer  *writer
	markMu  sync.Mutex // serializes journal.MarkTruncated

	// Guarded by table.mu.
	sweeping          bool
	readingDeliveries bool
	evictionLoggedAt  time.Time
}

// startSweepLocked deletes expired or evicted runs in the background.
func (s *sweeper) startSweepLocked(now time.Time) {
	if !s.readingDeliveries && s.table.catalog.WantsDeliveries(now) {
		s.readingDeliveries = true
		go s.readDeliveries()
	}
	if s.sweeping {
		return
	}
	due, evicting := s.table.catalog.TakeDue(now)
	deletions := s.table.catalog.TakeExpiredDeletions(now)
	if due == nil && deletions == nil {
		return
	}
	if due != nil && evicting && now.Sub(s.evictionLoggedAt) > logInterval {
		s.evictionLoggedAt = now
		go s.deps.Logger.Warn("run storage is nearly full; deleting ended runs before they expire: raise runs.storage to keep them",
			"conversation", string(due[0].Conversation), "bytes", s.table.catalog.Bytes(), "limit", s.table.catalog.Limit())
	}
	s.sweeping = true
	go func() { // exits when the term ends, at the latest
		for _, e := range due {
			if err := s.sweep(e, evicting); err != nil {
				s.fail(err)
				return
			}
		}
		for _, d := range deletions {
			if err := s.store.PurgeTombstones(s.ctx, d); err != nil {
				s.fail(err)
				return
			}
		}
		s.table.mu.Lock()
		defer s.table.mu.Unlock()
		s.sweeping = false
	}()
}

func (s *sweeper) readDeliveries() {
	upTo, err := s.deps.DeliveredUpTo(s.ctx)
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.readingDeliveries = false
	if err == nil { // otherwise the runs are kept, and the next tick retries
		s.table.catalog.RecordDeliveries(upTo, time.Now())
	}
}

// sweep deletes an ended run. An eviction deletes only its text while the record is needed.
func (s *sweeper) sweep(e *catalog.Entry, evicting bool) error {
	lock, unlock := s.table.deletions.lockForDeletion(e.Conversation)
	defer unlock()
	s.table.mu.Lock()
	evicted := e.Evicted
	keepsRecord := e.KeepsRecord()
	due := s.table.catalog.RecheckDue(e, evicting, time.Now())
	s.table.mu.Unlock()
	if !s.confirmActive() || !due {
		return s.ctx.Err()
	}
	if evicting && !evicted {
		s.counts.evicted.Add(1)
	}
	if evicting && keepsRecord {
		lock.narrowTo(e)
		return s.evictText(e)
	}
	return s.deleteWithSteps(lock, e)
}

// deleteWithSteps deletes a run and its steps without a trace.
func (s *sweeper) deleteWithSteps(lock *deletionLock, e *catalog.Entry) error {
	s.table.mu.Lock()
	entries := append(slices.Clone(e.Steps()), e)
	for _, e := range entries {
		if s.table.catalog.MayHaveStatuses(e, time.Now()) {
			s.strays.note(journal.Key{Conversation: e.Conversation, Run: e.ID})
		}
	}
	s.table.mu.Unlock()
	if err := s.forget(entries, s.writer.removeLocked); err != nil {
		return err
	}
	lock.narrowTo(entries...)
	return s.failOn(stepsFirst(entries, s.purge))
}

// stepsFirst calls f for a run's steps, and then for the run, which is the last entry. A crash
// thus leaves no step without its parent.
func stepsFirst(entries []*catalog.Entry, f func(*catalog.Entry) error) error {
	last := len(entries) - 1
	if err := journal.InParallel(entries[:last], f); err != nil {
		return err
	}
	return f(entries[last])
}

func (s *sweeper) purge(e *catalog.Entry) error {
	return s.store.PurgeRun(s.ctx, journal.Key{Conversation: e.Conversation, Run: e.ID})
}

// evictText deletes a run's text. It marks the record first, so that the run never looks
// complete without its text. After a crash in between, the text is purged later with the
// record. The caller must hold the deletionLock.
func (s *sweeper) evictText(e *catalog.Entry) error {
	r, err := s.table.load(s.ctx, e)
	if err != nil {
		return err
	}
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	s.table.mu.Lock()
	r.rec.Evicted = true
	r.chunkBytes = 0
	s.table.catalog.Update(e, &r.rec)
	s.table.catalog.DropText(e)
	s.table.noteChangeLocked(e.Conversation)
	rec := r.rec
	s.table.mu.Unlock()
	if err := s.storage.writeRecord(r, &rec, nil); err != nil {
		return err
	}
	return s.store.PurgeText(s.ctx, r.key(), r.generation)
}

// forget reports the ends of open runs, and calls remove under table.mu for each run. The caller must
// hold the deletionLock, and then delete the runs from RUNS or end the term.
func (s *sweeper) forget(entries []*catalog.Entry, remove func(*catalog.Entry)) error {
	var open []state.Record
	for _, e := range entries {
		s.table.mu.Lock()
		r := s.table.loaded[e]
		s.table.mu.Unlock()
		if r == nil {
			continue
		}
		r.writeMu.Lock() // waits for its writes
		defer r.writeMu.Unlock()
		if !r.rec.State.Ended() {
			open = append(open, r.rec)
		}
	}
	if s.ctx.Err() != nil { // the records in memory may be outdated
		return errUnavailable
	}
	if err := s.deps.notifyDeletion(s.ctx, open); err != nil {
		return s.failOn(err)
	}
	for _, rec := range open {
		s.counts.count(*rec.Deleted(time.Now()).Pending)
	}
	for _, e := range entries {
		s.table.mu.Lock()
		remove(e)
		s.table.noteChangeLocked(e.Conversation)
		s.table.mu.Unlock()
	}
	s.writer.pipeline.flush()
	return nil
}
