package runs

import (
	"maps"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/runs/state"
)

// storage copies the records and the text of runs between memory and RUNS.
type storage struct {
	*term
	table     *table
	textReads *semaphore.Weighted  // see maxTextReads
	replaced  *commitQueue[uint64] // see discardRecord
}

// save copies the unsaved text to RUNS, which then has exactly the deltas up to the returned
// sequence of STATUS. The caller must hold run.writeMu.
func (s *storage) save(run *run) (seq uint64, err error) {
	s.table.mu.Lock()
	drafts := run.text.TakeDrafts()
	seq = run.seq
	gone := run.Deleted
	s.table.mu.Unlock()
	if gone {
		return 0, state.NotFoundError(run.ID)
	}
	size := 0
	reserved := 0
	for _, d := range drafts {
		var n int
		chunk := run.text.Seal(d)
		previous := run.textSeq
		run.textSeq, n, err = s.store.WriteChunk(s.ctx, run.key(), run.generation, previous, chunk)
		if err != nil {
			return 0, s.failOn(err)
		}
		run.index.Add(chunk, previous, run.textSeq)
		size += n
		reserved += d.Reserved
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.table.catalog.ResizeText(run.Entry, size-reserved)
	run.chunkBytes += size
	if s.ctx.Err() != nil { // an earlier save may have failed
		err = errUnavailable
	}
	return seq, err
}

// writeRecord saves the run's text, then stores the record. The caller must hold run.writeMu.
func (s *storage) writeRecord(run *run, rec *state.Record, authorize permit) (err error) {
	if rec.Seq, err = s.save(run); err != nil {
		return err
	}
	s.table.mu.Lock()
	rec.ChunkBytes = run.chunkBytes
	rec.Progress = run.text.Progress
	rec.Generation = run.generation
	rec.WrittenParts = run.partOrder
	staysEnded := run.State.Ended() && rec.State.Ended()
	switch {
	case run.chunkBytes == 0:
		rec.Preview = nil
	case run.unloaded || staysEnded:
		rec.Preview = run.Preview
	default:
		rec.Preview = new(run.text.Preview(rec.Title))
	}
	rec.Ends = run.ends()
	rec.Spans = slices.Clone(run.spans)
	rec.Missing = nil
	if rec.CurrentAttempt() == run.rec.CurrentAttempt() {
		rec.Missing = maps.Clone(run.pruneMissingLocked())
	} else {
		rec.InheritedBytes = run.text.Received().Bytes
	}
	s.table.mu.Unlock()
	var size int
	replaced := run.stateSeq
	if run.stateSeq, size, err = s.store.WriteRecord(s.ctx, rec, replaced, authorize); err != nil {
		return s.failOn(err)
	}
	s.discardRecord(replaced)
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.table.catalog.ResizeRecord(run.Entry, size-run.recordBytes)
	run.recordBytes = size
	run.recordedSeq = rec.Seq
	run.savedMissing = rec.Missing
	return nil
}

// commitRecord is writeRecord for a record that a power cut must not undo.
func (s *storage) commitRecord(run *run, rec *state.Record, authorize permit) error {
	if err := s.writeRecord(run, rec, authorize); err != nil {
		return err
	}
	return s.failOn(s.store.CommitRuns(s.ctx))
}

// saveMissing stores the record if the missing deltas have changed. The caller must hold r.writeMu.
func (s *storage) saveMissing(r *run) error {
	s.table.mu.Lock()
	saved := r.State.Ended() || maps.Equal(r.pruneMissingLocked(), r.savedMissing)
	rec := r.rec
	s.table.mu.Unlock()
	if saved {
		return nil
	}
	return s.commitRecord(r, &rec, nil)
}
