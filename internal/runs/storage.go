package runs

import (
	"maps"

	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/runs/state"
)

// storage copies the records and the text of runs between memory and RUNS.
type storage struct {
	*term
	table     *table
	textReads *semaphore.Weighted // see maxTextReads
}

// save copies the unsaved text to RUNS, which then has exactly the deltas up to the returned
// sequence of STATUS. The caller must hold r.writeMu.
func (s *storage) save(r *run) (seq uint64, err error) {
	s.table.mu.Lock()
	drafts := r.text.TakeDrafts()
	seq = r.seq
	gone := r.Deleted
	s.table.mu.Unlock()
	if gone {
		return 0, state.NotFoundError(r.ID)
	}
	size := 0
	reserved := 0
	for _, d := range drafts {
		var n int
		chunk := r.text.Seal(d)
		previous := r.textSeq
		r.textSeq, n, err = s.store.WriteChunk(s.ctx, r.key(), r.generation, previous, chunk)
		if err != nil {
			return 0, s.failOn(err)
		}
		r.index.Add(chunk, previous, r.textSeq)
		size = size + n
		reserved = reserved + d.Reserved
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.table.catalog.ResizeText(r.Entry, size-reserved)
	r.chunkBytes += size
	if s.ctx.Err() != nil { // an earlier save may have failed
		err = errUnavailable
	}
	return seq, err
}

// writeRecord saves the run's text, then stores the record. The caller must hold r.writeMu.
func (s *storage) writeRecord(r *run, rec *state.Record, authorize permit) (err error) {
	if rec.Seq, err = s.save(r); err != nil {
		return err
	}
	s.table.mu.Lock()
	rec.ChunkBytes = r.chunkBytes
	rec.Progress = r.text.Progress
	rec.Generation = r.generation
	staysEnded := r.State.Ended() && rec.State.Ended()
	switch {
	case r.chunkBytes == 0:
		rec.Preview = nil
	case r.unloaded || staysEnded:
		rec.Preview = r.Preview
	default:
		rec.Preview = new(r.text.Preview(rec.Title))
	}
	rec.Ends = r.ends()
	rec.Missing = nil
	if rec.CurrentAttempt() == r.rec.CurrentAttempt() {
		rec.Missing = maps.Clone(r.stillMissing())
	}
	r.savedMissing = rec.Missing
	s.table.mu.Unlock()
	var size int
	if r.stateSeq, size, err = s.store.WriteRecord(s.ctx, rec, r.stateSeq, authorize); err != nil {
		return s.failOn(err)
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.table.catalog.ResizeRecord(r.Entry, size-r.recordBytes)
	r.recordBytes = size
	r.recordedSeq = rec.Seq
	return nil
}

// saveMissing stores the record if the missing deltas have changed. The caller must hold r.writeMu.
func (s *storage) saveMissing(r *run) error {
	s.table.mu.Lock()
	saved := r.State.Ended() || maps.Equal(r.stillMissing(), r.savedMissing)
	rec := r.rec
	s.table.mu.Unlock()
	if saved {
		return nil
	}
	return s.writeRecord(r, &rec, nil)
}
