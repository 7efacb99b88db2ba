package runs

import (
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// Stored chunks never change. To drop text, the owner writes what remains to the subject of a new
// generation, then names that generation in the record, and then deletes the old one. A crash in
// between leaves chunks that nothing reads, and that are deleted with the run.

// compactedIDs is how many ids a compaction keeps. It covers all deltas that can be in flight.
const compactedIDs = maxInFlight

// emptyText begins a generation without text, and notes the former parts in next. The caller must hold
// r.writeMu, have drained the run, and store next.
func (s *storage) emptyText(r *run, next *state.Record) error {
	stored := text.Parts{}
	if (r.unloaded || r.rec.State.Ended()) && r.chunkBytes > 0 { // r.text has no parts
		err := s.store.Chunks(s.ctx, r.key(), r.generation, 0, func(c journal.StoredChunk) bool {
			stored.AddChunk(c.Chunk)
			return true
		})
		if err != nil && err != status.ErrInternal { // damage must not prevent a new attempt
			return s.failOn(err)
		}
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	next.EmptiedParts = r.rec.EmptiedParts.With(stored.With(r.text.Parts, s.opts.Parts), s.opts.Parts)
	s.table.catalog.DropText(r.Entry)
	r.content = content{text: text.New(nil), generation: nuid.Next()}
	return nil
}

// removeText deletes the chunks of a generation that the stored record no longer names.
func (s *storage) removeText(r *run, generation string) {
	if err := s.store.RemoveText(s.ctx, r.key(), generation); err != nil && s.ctx.Err() == nil {
		s.deps.Logger.Warn("replaced text stays in storage until its run is deleted",
			"conversation", string(r.Conversation), "run", r.ID, "error", err)
	}
}

// saveAndCompact saves the run's text, and compacts its chunks if most of their text was
// replaced. The caller must hold r.writeMu.
func (s *storage) saveAndCompact(r *run) error {
	if _, err := s.save(r); err != nil {
		return err
	}
	s.table.mu.Lock()
	due := !r.State.Ended() && r.interruption == "" && r.text.NeedsCompaction()
	s.table.mu.Unlock()
	if !due {
		return nil
	}
	return s.failOn(s.compact(r))
}

func (s *storage) compact(run *run) (err error) {
	stored := func(yield func(text.Chunk) bool) {
		err = s.store.Chunks(s.ctx, run.key(), run.generation, 0, func(c journal.StoredChunk) bool { return yield(c.Chunk) })
	}
	chunks, textBytes := text.Compact(stored, compactedIDs)
	if err != nil {
		return err
	}
	old := run.generation
	generation := nuid.Next()
	var seq uint64
	var index text.Index
	size := 0
	for _, c := range chunks {
		var n int
		previous := seq
		if seq, n, err = s.store.WriteChunk(s.ctx, run.key(), generation, seq, c); err != nil {
			return err
		}
		index.Add(c, previous, seq)
		size += n
	}
	s.table.mu.Lock()
	s.table.catalog.ResizeText(run.Entry, size-run.chunkBytes)
	run.generation = generation
	run.textSeq = seq
	run.chunkBytes = size
	run.index = index
	run.text.Compacted(textBytes)
	rec := run.rec
	s.table.mu.Unlock()
	if err := s.writeRecord(run, &rec, nil); err != nil {
		return err
	}
	s.removeText(run, old)
	return nil
}
