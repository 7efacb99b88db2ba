package runs

import (
	"maps"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/runs/journal"
)

// Recovery must look for a run's statuses in all of STATUS that the run's record does not account
// for. The watermark keeps that part short, however long the run has been quiet. See ADR 0043.

const (
	// watermarkInterval is how often the end of STATUS is read while runs are open. After the
	// watermark has moved, the next tick reads it again.
	watermarkInterval = time.Second
	// minWatermarkLag is how many statuses the watermark may lag behind without being moved.
	minWatermarkLag = 1000
	// A move first stores the record of each run that has had statuses since its last one. For each
	// KiB of those records, the watermark may lag by lagPerRecord more statuses. That keeps the writes
	// a small part of the server's work. A shutdown makes them if they cost less than the replay.
	lagPerRecord           = 200
	lagPerRecordAtShutdown = 10
)

// watermarker moves the watermark.
type watermarker struct {
	*term
	table    *table
	storage  *storage
	pipeline *pipeline
	writer   *writer
	running  sync.WaitGroup

	moveMu sync.Mutex // held during a move

	// Guarded by table.mu.
	moving bool
	dueAt  time.Time
}

// startMoveLocked moves the watermark in the background if that may be due.
func (w *watermarker) startMoveLocked(now time.Time) {
	obsolete := w.table.watermark != 0 && w.table.catalog.Bytes() == 0
	hasWork := len(w.table.open) > 0 || obsolete
	if w.moving || now.Before(w.dueAt) || !hasWork {
		return
	}
	w.moving = true
	w.running.Go(func() {
		moved := false
		if obsolete {
			w.remove()
		} else {
			moved = w.move(minWatermarkLag, lagPerRecord)
		}
		w.table.mu.Lock()
		defer w.table.mu.Unlock()
		w.moving = false
		if !moved {
			w.dueAt = time.Now().Add(watermarkInterval)
		}
	})
}

// move brings the watermark to the end of STATUS if it lags by more than is allowed, and reports
// whether it did. A watermark that stays behind only makes the next recovery longer.
func (w *watermarker) move(minLag, lagPerKiB uint64) bool {
	w.moveMu.Lock()
	defer w.moveMu.Unlock()
	w.table.mu.Lock()
	from := w.table.watermark
	needed := len(w.table.open) > 0
	w.table.mu.Unlock()
	if !needed || w.deps.CheckWritable() != nil {
		return false
	}
	// The end is read first: a status before it has then been applied, or its run is busy.
	end, err := w.store.StatusInfo(w.ctx)
	if err != nil || end.LastSeq <= from+minLag {
		return false
	}
	behind, recordKiB := w.runsBehind()
	if end.LastSeq <= from+minLag+recordKiB*lagPerKiB {
		return false
	}
	if err := journal.SharingCommits(behind, w.updateRecord); err != nil {
		return false
	}
	// If this node still leads, no other owner has written before the end.
	if !w.confirmActive() {
		return false
	}
	if err := w.store.WriteWatermark(w.ctx, end); err != nil {
		return false
	}
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	w.table.watermark = end.LastSeq
	return true
}

// runsBehind returns the runs whose stored records may lack statuses, and the size of the records.
func (w *watermarker) runsBehind() (behind []*run, recordKiB uint64) {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	found := maps.Clone(w.table.busy)
	for r := range w.table.open {
		if r.seq > r.recordedSeq {
			found[r] = struct{}{}
		}
		w.table.yieldLocked()
	}
	for r := range found {
		behind = append(behind, r)
		recordKiB += uint64(r.recordBytes>>10) + 1
	}
	return behind, recordKiB
}

// updateRecord makes the stored record account for the statuses that the run has sent so far.
// Chunks would not do: they may lack the progress, and only a record shows that one is missing.
func (w *watermarker) updateRecord(r *run) error {
	r.writeMu.Lock() // waits until a pending event is cleared
	defer r.writeMu.Unlock()
	if err := w.pipeline.drain(r); err != nil {
		return err
	}
	w.table.mu.Lock()
	current := r.Deleted || r.State.Ended() || r.seq <= r.recordedSeq
	interrupted := r.interruption != ""
	rec := r.rec
	w.table.mu.Unlock()
	switch {
	case current:
		return nil
	case interrupted:
		return w.writer.failIfInterrupted(r)
	}
	return w.storage.writeRecord(r, &rec, nil)
}

// remove deletes the watermark after the last run, so that backups omit RUNS again.
func (w *watermarker) remove() {
	w.moveMu.Lock()
	defer w.moveMu.Unlock()
	if err := w.store.RemoveWatermark(w.ctx); err == nil {
		w.table.mu.Lock()
		defer w.table.mu.Unlock()
		w.table.watermark = 0
	}
}
