package runs

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

var errOtherOwner = errors.New("another node may have owned the runs while they were loaded")

// recovery fills the table from the two streams, at the beginning of a term.
type recovery struct {
	*term
	table   *table
	storage *storage
	writer  *writer

	tombstones []journal.Key // oldest first
}

// recover loads the records, and completes the open runs from STATUS. It returns the sequences
// of the journal.
func (rc *recovery) recover(first bool) (journalSequences []uint64, err error) {
	var runsSeq uint64
	if first && !rc.deps.Clustered { // no earlier owner has writes in flight
		rc.stream, err = rc.store.StatusInfo(rc.ctx)
	} else {
		rc.stream, runsSeq, err = rc.store.AwaitEarlierWrites(rc.ctx)
	}
	if err != nil {
		return nil, err
	}
	rc.table.lastSeq = rc.stream.LastSeq
	rc.table.watermark, err = rc.store.LoadWatermark(rc.ctx, rc.stream) // before the records, which it describes
	if err != nil {
		return nil, err
	}
	rc.strays.assumeUpTo(rc.stream.LastSeq)
	if err := rc.store.Tombstones(rc.ctx, rc.addDeletion); err != nil {
		return nil, err
	}
	unfinished, err := rc.loadRecords()
	if err != nil {
		return nil, err
	}
	journaled, journalSequences, err := rc.readJournal()
	if err != nil {
		return nil, err
	}
	if err := rc.recoverTexts(unfinished, journaled, runsSeq); err != nil {
		return nil, err
	}
	if err := rc.confirmSoleOwner(unfinished, journaled); err != nil {
		return nil, err
	}
	if err := rc.commitFindings(); err != nil {
		return nil, err
	}
	if err := rc.catchUp(unfinished, journaled, rc.stream.LastSeq); err != nil {
		return nil, err
	}
	if err := rc.store.CommitEntries(rc.ctx); err != nil { // the retry of a replayed delta is acknowledged from memory
		return nil, err
	}
	rc.finish(unfinished)
	return journalSequences, nil
}

// commitFindings precedes the first write and the first reply. An earlier owner may have stopped between a
// write and its commit.
func (rc *recovery) commitFindings() error {
	if err := rc.store.CommitStatuses(rc.ctx); err != nil {
		return err
	}
	return rc.store.CommitRuns(rc.ctx)
}

// finish completes the catalog, and starts the clock with a grace period for the workers.
func (rc *recovery) finish(unfinished []*run) {
	rc.table.mu.Lock()
	defer rc.table.mu.Unlock()
	for _, r := range unfinished {
		if p, known := r.previewLocked(); p.Text != "" || !known {
			rc.table.catalog.NoteOutput(r.Entry, p.Seq)
		}
		rc.table.yieldLocked()
	}
	rc.table.catalog.StatusMaxAge = rc.stream.MaxAge
	rc.table.retentionReadAt = time.Now()
	overLimit := rc.table.catalog.FinishLoading()
	if overLimit {
		go rc.deps.Logger.Warn("stored runs exceed runs.storage, which applies once enough of them have expired",
			"bytes", rc.table.catalog.Bytes())
	}
	rc.table.clock.Advance(time.Now(), true, time.Time{})
}

// confirmSoleOwner precedes the first write. catchUp takes a run that is ahead of STATUS to mean that
// STATUS was replaced, and lowers the run's sequence. If another owner has written since this recovery
// began, the next recovery would then append those deltas again.
func (rc *recovery) confirmSoleOwner(runs []*run, journaled map[*run][]journal.Entry) error {
	if !rc.confirmActive() {
		return errOtherOwner
	}
	var newest uint64
	for _, r := range runs {
		newest = max(newest, r.seq)
		for _, e := range journaled[r] {
			newest = max(newest, e.Seq)
		}
	}
	if !rc.deps.Clustered || newest <= rc.stream.LastSeq {
		return nil
	}
	current, err := rc.store.StatusInfo(rc.ctx)
	if err != nil {
		return err
	}
	if !current.HasQuorum || current.LastSeq >= newest {
		return errOtherOwner
	}
	return nil
}

func (rc *recovery) addDeletion(d *state.Deletion) {
	rc.table.mu.Lock()
	defer rc.table.mu.Unlock()
	rc.table.catalog.AddDeletion(d)
}

// loadRecords fills the catalog. It returns the runs that are open or have a pending event.
func (rc *recovery) loadRecords() (unfinished []*run, err error) {
	entries := map[journal.Key]*catalog.Entry{}
	sequences := map[journal.Key]uint64{}
	recent := map[*catalog.Entry]*run{}
	err = rc.store.Records(rc.ctx, func(stored journal.StoredRecord) {
		rec := &stored.Record
		key := journal.Key{Conversation: rec.Conversation, Run: rec.ID}
		if replaced := entries[key]; replaced != nil {
			delete(recent, replaced)
			rc.storage.replaced.add(sequences[key])
		}
		e := catalog.NewEntry(rec, stored.Bytes)
		isUnfinished := !rec.State.Ended() || rec.Pending != nil
		if isUnfinished || time.Since(rec.EndedAt) < catalog.ArchiveAfter || rec.AwaitsSteps(rc.stream.WritesLostAt) {
			r := newRun(e, *rec)
			r.stateSeq = stored.Seq
			r.recordBytes = stored.Bytes
			recent[e] = r
			economize(len(recent))
		}
		entries[key] = e
		sequences[key] = stored.Seq
	})
	sorted := slices.SortedFunc(maps.Values(entries), func(a, b *catalog.Entry) int { return cmp.Compare(a.Started, b.Started) })
	rc.table.mu.Lock()
	defer rc.table.mu.Unlock()
	for _, e := range sorted {
		rc.table.yieldLocked()
		rc.table.catalog.Add(e)
		if e.Tombstone {
			rc.tombstones = append(rc.tombstones, journal.Key{Conversation: e.Conversation, Run: e.ID})
		}
		r := recent[e]
		if r == nil {
			continue
		}
		rc.table.keepLocked(r)
		if e.State.Ended() && r.rec.Pending == nil {
			r.deferText(0)
		} else {
			unfinished = append(unfinished, r)
		}
	}
	return unfinished, err
}

// readJournal returns the entries of the open runs, and the journal's sequences.
func (rc *recovery) readJournal() (map[*run][]journal.Entry, []uint64, error) {
	all := map[*run][]journal.Entry{}
	sequences, err := rc.store.Entries(rc.ctx, func(entries []journal.Entry) {
		rc.table.mu.Lock()
		defer rc.table.mu.Unlock()
		for _, e := range entries {
			r := rc.table.loaded[rc.table.catalog.Lookup(e.Conversation, e.Run)]
			if r != nil && r.Started == e.Started && !r.State.Ended() && e.Attempt == r.rec.LaterAttempt() {
				all[r] = append(all[r], e)
			}
		}
	})
	return all, sequences, err
}

// Recovery reads the text of running runs in bulk, because their workers are about to write. The
// text of a waiting, queued or ended run is read on first use, if the record accounts for all of it.

// recoverTexts loads the text of the runs, or marks it as unloaded. current is the last sequence
// of RUNS, or 0 on a standalone node.
func (rc *recovery) recoverTexts(runs []*run, journaled map[*run][]journal.Entry, current uint64) error {
	if len(runs) == 0 {
		return nil
	}
	smallest := slices.MinFunc(runs, func(a, b *run) int { return cmp.Compare(a.recordBytes, b.recordBytes) })
	reader := rc.store.ChunkReader(current, smallest.key())
	texts := make([]*journal.Selection, len(runs))
	for i, r := range runs {
		texts[i] = rc.store.SelectChunks(r.key(), r.generation, r.loadChunk)
	}
	if err := reader.FindLast(rc.ctx, texts); err != nil {
		return err
	}
	var loading []*run
	var startUnknown []*journal.Selection
	for i, r := range runs {
		s := texts[i]
		isIdle := r.State == status.RunWaiting || r.rec.Queued
		recordCoversText := s.Last < r.stateSeq && r.rec.ChunkBytes > 0 && journaled[r] == nil
		switch {
		case s.Last == 0: // it has no chunks
		case isIdle && recordCoversText:
			r.deferText(s.Last)
			s.After = s.Last
			continue
		case s.Last > r.stateSeq && r.rec.ChunkBytes == 0:
			s.After = r.stateSeq
		default:
			startUnknown = append(startUnknown, s)
		}
		loading = append(loading, r)
	}
	err := reader.ReadFirst(rc.ctx, startUnknown)
	if err == nil {
		err = reader.Read(rc.ctx, texts)
	}
	if err != nil {
		return err
	}
	return journal.InParallel(loading, func(r *run) error {
		err := rc.storage.finishLoading(r, !r.State.Ended())
		rc.table.mu.Lock()
		defer rc.table.mu.Unlock()
		rc.table.catalog.ResizeText(r.Entry, r.chunkBytes-r.rec.ChunkBytes)
		return err
	})
}
