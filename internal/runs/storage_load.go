package runs

import (
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// deferText leaves the text to ensureText. last is the sequence of its last chunk, if known.
func (r *run) deferText(last uint64) {
	r.unloaded = r.rec.ChunkBytes > 0
	r.chunkBytes = r.rec.ChunkBytes
	r.textSeq = last
}

// ensureText loads the text if recovery has deferred that. The caller must hold run.writeMu.
func (s *storage) ensureText(run *run) error {
	if !run.unloaded {
		return nil
	}
	loaded := newRun(run.Entry, run.rec)
	open := !run.rec.State.Ended()
	loaded.stateSeq = run.stateSeq
	loaded.textSeq = run.textSeq
	if err := s.loadText(loaded, open); err != nil {
		s.fail(err) // otherwise later deltas could overtake the one that is waiting
		return errUnavailable
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	if !open { // it only has to recognize retries
		run.text.TakeIDs(&loaded.text)
		run.unloaded = false
		return nil
	}
	s.table.catalog.ResizeText(run.Entry, loaded.chunkBytes-run.chunkBytes)
	run.content = loaded.content
	run.interruptLocked(loaded.interruption)
	return nil
}

// reloadText prepares an ended run for more text, if it has all of its text so far.
func (s *storage) reloadText(r *run) error {
	loaded := newRun(r.Entry, r.rec)
	loaded.generation = r.generation
	s.table.mu.Lock()
	loaded.rec.ChunkBytes = max(loaded.rec.ChunkBytes, r.chunkBytes)
	s.table.mu.Unlock()
	if err := s.loadText(loaded, true); err != nil {
		return err
	}
	if loaded.interruption != "" {
		return errTextIncomplete
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	loaded.text.Progress = r.text.Progress
	loaded.partOrder = r.partOrder
	r.content = loaded.content
	return nil
}

// loadText rebuilds a run's in-memory state from its chunks, up to r.textSeq if that is set. open
// tells whether the run may get more text. No other goroutine may be using the run yet.
func (s *storage) loadText(r *run, open bool) error {
	if err := s.textReads.Acquire(s.ctx, 1); err != nil {
		return err
	}
	defer s.textReads.Release(1)
	last := r.textSeq
	r.textSeq = 0
	err := s.store.Chunks(s.ctx, r.key(), r.generation, 0, func(c journal.StoredChunk) bool {
		r.loadChunk(c)
		return c.Seq != last
	})
	if err != nil && err != status.ErrInternal { // loadChunk has recorded the damage
		return err
	}
	return s.finishLoading(r, open)
}

func (r *run) loadChunk(c journal.StoredChunk) {
	r.text.Load(c.Chunk)
	if c.Damaged {
		r.interruption = state.ReasonDamaged
	} else {
		r.index.Add(c.Chunk, r.textSeq, c.Seq)
	}
	r.textSeq = c.Seq
	r.chunkBytes += c.Storage()
	if c.Seq > r.stateSeq {
		r.seq = max(r.seq, c.Chunk.Seq)
		if c.Chunk.Progress != nil {
			r.text.Progress = c.Chunk.Progress
		}
	}
}

// finishLoading follows the last loadChunk. Damage is not an error, because one corrupt run must
// not block the others.
func (s *storage) finishLoading(r *run, open bool) error {
	if r.chunkBytes < r.rec.ChunkBytes {
		r.interruption = state.ReasonDamaged
	}
	if !open {
		return nil
	}
	return s.store.FindCategories(s.ctx, r.key(), r.seq, r.text.Parts)
}
