package runs

import (
	"cmp"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

// Recovery reads the text of running runs in bulk, because their workers are about to write. The
// text of a waiting or ended run is read on first use, if the record accounts for all of it.

// recoverTexts loads the text of the runs, or marks it as unloaded. current is the last sequence
// of RUNS, or 0 on a standalone node.
func (o *owner) recoverTexts(runs []*run, journal map[*run][]journalEntry, current uint64) error {
	if len(runs) == 0 {
		return nil
	}
	smallest := slices.MinFunc(runs, func(a, b *run) int { return cmp.Compare(a.recordBytes, b.recordBytes) })
	reader := bulkReader{
		nc: o.deps.State, stream: streamRuns, filterOf: func(subject string) string { return subject },
		current: current, anchor: runSubject(smallest.c, smallest.id, kindState),
	}
	texts := make([]*selection, len(runs))
	for i, r := range runs {
		texts[i] = &selection{filter: r.textSubject(r.generation), visit: func(m directget.Message) {
			c, ok := o.decodeChunk(r, m.Sequence, m.Data)
			if r.loadChunk(m.Sequence, c, len(m.Data)); !ok {
				r.interruption = reasonDamaged
			}
		}}
	}
	if err := reader.findLast(o.ctx, texts); err != nil {
		return err
	}
	var loading []*run
	var startUnknown []*selection
	for i, r := range runs {
		switch s := texts[i]; {
		case s.last == 0:
		case s.last < r.stateSeq && r.rec.ChunkBytes > 0 && r.state == status.RunWaiting && journal[r] == nil:
			r.deferText(s.last)
			s.after = s.last
			continue
		case s.last > r.stateSeq && r.rec.ChunkBytes == 0:
			s.after = r.stateSeq
		default:
			startUnknown = append(startUnknown, s)
		}
		loading = append(loading, r)
	}
	err := inParallel(startUnknown, func(s *selection) error {
		first, err := fetch(o.ctx, o.deps.State, streamRuns, query{Seq: 1, Next: s.filter})
		if s.after = first.Seq; first.Seq != 0 {
			s.visit(directget.Message{Sequence: first.Seq, Data: first.Data})
		}
		return err
	})
	if err == nil {
		err = reader.read(o.ctx, texts)
	}
	if err != nil {
		return err
	}
	return inParallel(loading, func(r *run) error {
		err := o.finishLoading(r, !r.state.Ended())
		o.mu.Lock()
		defer o.mu.Unlock()
		o.resizeText(r.entry, r.chunkBytes-r.rec.ChunkBytes)
		return err
	})
}

// deferText leaves the text to ensureText. last is the sequence of its last chunk, if known.
func (r *run) deferText(last uint64) {
	r.unloaded, r.chunkBytes, r.textSeq = r.rec.ChunkBytes > 0, r.rec.ChunkBytes, last
}

// ensureText loads the text if recovery has deferred that. The caller must hold r.writeMu.
func (o *owner) ensureText(r *run) error {
	if !r.unloaded {
		return nil
	}
	loaded, open := newRun(r.entry, r.rec), !r.rec.State.Ended()
	loaded.stateSeq, loaded.textSeq = r.stateSeq, r.textSeq
	if err := o.loadText(loaded, open); err != nil {
		o.fail(err) // otherwise later deltas could overtake the one that is waiting
		return errUnavailable
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !open { // it only has to recognize retries
		r.ids, r.unloaded = loaded.ids, false
		return nil
	}
	o.resizeText(r.entry, loaded.chunkBytes-r.chunkBytes)
	r.text, r.textSeq = loaded.text, loaded.textSeq
	r.interrupt(loaded.interruption)
	return nil
}

// useText is ensureText for a caller that holds no lock. It fails the run if its text is damaged.
func (o *owner) useText(r *run) error {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if err := o.ensureText(r); err != nil {
		return err
	}
	return o.failIfInterrupted(r)
}

// loadText rebuilds a run's in-memory state from its chunks, up to r.textSeq if that is set. open
// tells whether the run may get more text. No other goroutine may be using the run yet.
func (o *owner) loadText(r *run, open bool) error {
	if err := o.textReads.Acquire(o.ctx, 1); err != nil {
		return err
	}
	defer o.textReads.Release(1)
	last := r.textSeq
	r.textSeq = 0
	err := o.chunks(o.ctx, r, r.generation, 0, func(seq uint64, c chunk, size int) bool {
		r.loadChunk(seq, c, size)
		return seq != last
	})
	if err == status.ErrInternal {
		r.interruption = reasonDamaged
	} else if err != nil {
		return err
	}
	return o.finishLoading(r, open)
}

func (r *run) loadChunk(seq uint64, c chunk, size int) {
	r.parts.addChunk(c)
	for _, part := range slices.Backward(slices.Sorted(maps.Keys(c.Parts))) { // the order within a chunk is not stored
		text := c.Parts[part]
		r.previewer.add(part, text, c.replaces(part), c.Seq)
		r.stored[part] = r.stored[part].after(&pendingStatus{text: text, replace: c.replaces(part), half: c.Halves[part]})
		r.length, r.savedBytes = r.length+len(text), r.savedBytes+len(text)
	}
	if r.starts = c.Starts; c.Length != 0 {
		r.length = c.Length
	}
	r.ids.load(c.IDs, c.Sums)
	r.ids.forgotten = max(r.ids.forgotten, c.Forgotten)
	r.textSeq, r.chunkBytes = seq, r.chunkBytes+size+chunkOverhead
	if seq > r.stateSeq {
		if r.seq = max(r.seq, c.Seq); c.Progress != nil {
			r.progress = c.Progress
		}
	}
}

// finishLoading follows the last loadChunk. Damage is not an error, because one corrupt run must
// not block the others.
func (o *owner) finishLoading(r *run, open bool) error {
	r.planned = maps.Clone(r.stored)
	for _, state := range r.stored {
		r.textBytes += state.size
	}
	if r.chunkBytes < r.rec.ChunkBytes {
		r.interruption = reasonDamaged
	}
	if !open {
		return nil
	}
	return o.findCategories(o.ctx, r, r.parts)
}
