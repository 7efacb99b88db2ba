package runs

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// sweepBatch is how many runs are swept together, and share their commits.
const sweepBatch = 256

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
		if err := s.sweep(due, evicting); err != nil {
			s.fail(err)
			return
		}
		for _, d := range deletions {
			if err := s.store.RemoveTombstones(s.ctx, d); err != nil {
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

// sweep deletes ended runs. An eviction deletes only a run's text while its record is needed.
func (s *sweeper) sweep(due []*catalog.Entry, evicting bool) error {
	for batch := range slices.Chunk(due, sweepBatch) {
		byConversation := map[status.ConversationID][]*catalog.Entry{}
		for _, e := range batch {
			byConversation[e.Conversation] = append(byConversation[e.Conversation], e)
		}
		err := journal.SharingCommits(slices.Collect(maps.Values(byConversation)), func(entries []*catalog.Entry) error {
			return s.sweepConversation(entries, evicting)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sweepConversation is sweep for runs of one conversation.
func (s *sweeper) sweepConversation(entries []*catalog.Entry, evicting bool) error {
	lock, unlock := s.table.deletions.lockForDeletion(entries[0].Conversation)
	defer unlock()
	if !s.confirmActive() {
		return s.ctx.Err()
	}
	var gone forgotten
	var losingText []*catalog.Entry
	for _, e := range entries {
		switch due, keepsRecord := s.recheck(e, evicting); {
		case due && keepsRecord:
			losingText = append(losingText, e)
		case due:
			if err := s.forgetWithSteps(e, &gone); err != nil {
				return err
			}
		}
	}
	losingText = slices.DeleteFunc(losingText, func(e *catalog.Entry) bool { return e.Deleted }) // with its parent
	lock.narrowTo(append(gone.all(), losingText...)...)
	if err := journal.SharingCommits(losingText, s.evictText); err != nil {
		return err
	}
	return s.remove(gone)
}

// recheck reports whether a run is still to be swept, and counts its eviction.
func (s *sweeper) recheck(e *catalog.Entry, evicting bool) (due, keepsRecord bool) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	due = s.table.catalog.RecheckDue(e, evicting, time.Now())
	if due && evicting && !e.Evicted {
		s.counts.evicted.Add(1)
	}
	return due, evicting && e.KeepsRecord()
}

// forgotten has runs that have left memory, but not RUNS.
type forgotten struct{ steps, jobs []*catalog.Entry }

func (f forgotten) all() []*catalog.Entry { return slices.Concat(f.steps, f.jobs) }

// forgetWithSteps adds a run and its steps to gone. The caller must hold the deletionLock until it has
// passed them to remove.
func (s *sweeper) forgetWithSteps(e *catalog.Entry, gone *forgotten) error {
	s.table.mu.Lock()
	entries := append(slices.Clone(e.Steps()), e)
	for _, e := range entries {
		if s.table.catalog.MayHaveStatuses(e, time.Now()) {
			s.strays.note(keyOf(e))
		}
		if e.Parent() != nil {
			gone.steps = append(gone.steps, e)
		} else {
			gone.jobs = append(gone.jobs, e)
		}
	}
	s.table.mu.Unlock()
	return s.forget(entries, s.writer.removeLocked)
}

// remove deletes runs from RUNS without a trace. A crash leaves no step without its parent.
func (s *sweeper) remove(gone forgotten) error {
	all := gone.all()
	if len(all) == 0 {
		return nil
	}
	records, err := s.store.Strip(s.ctx, keysOf(all))
	if err != nil {
		return s.failOn(err)
	}
	for _, entries := range [][]*catalog.Entry{gone.steps, gone.jobs} {
		var sequences []uint64
		for _, e := range entries {
			if seq, isStored := records[keyOf(e)]; isStored {
				sequences = append(sequences, seq)
			}
		}
		if err := s.store.Remove(s.ctx, sequences...); err != nil {
			return s.failOn(err)
		}
	}
	return nil
}

// stepsFirst calls f for a run's steps, and then for the run, which is the last entry. A crash
// thus leaves no step without its parent.
func stepsFirst(entries []*catalog.Entry, f func(*catalog.Entry) error) error {
	last := len(entries) - 1
	if err := journal.SharingCommits(entries[:last], f); err != nil {
		return err
	}
	return f(entries[last])
}

func keyOf(e *catalog.Entry) journal.Key { return journal.Key{Conversation: e.Conversation, Run: e.ID} }

func keysOf(entries []*catalog.Entry) []journal.Key {
	keys := make([]journal.Key, len(entries))
	for i, e := range entries {
		keys[i] = keyOf(e)
	}
	return keys
}

// evictText deletes a run's text. It marks the record first, so that the run never looks
// complete without its text. After a crash in between, the text is deleted later with the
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
	return s.store.RemoveText(s.ctx, r.key(), r.generation)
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
