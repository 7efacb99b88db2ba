package runs

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/runs/journal"
)

// Retention can remove a delta from STATUS at any time, also while no node owns the runs. So a
// delta is acknowledged only when RUNS has it too. The journal makes that one write for the
// waiting deltas of all runs. A rollover moves them into their runs' chunks.

const (
	// batchBytes is the size at which a journal message is full.
	batchBytes = 256 << 10
	// When at least batchingRuns runs are streaming, journal writes are spaced batchWindow
	// apart to batch more deltas. With fewer runs that would only add latency.
	batchingRuns = 16
	batchWindow  = time.Millisecond
	// With at least crowdedRuns, a batch of crowdedBatch deltas is followed by crowdedWindow. A
	// worker that waits for each acknowledgement can then still send about 200 deltas a second.
	crowdedRuns   = 128
	crowdedBatch  = 8
	crowdedWindow = 4 * time.Millisecond
	// If deltas are committed, the commits of STATUS are spaced instead. A batch then costs two syncs.
	crowdedCommitWindow = 10 * time.Millisecond

	rolloverInterval = 2 * time.Second
)

// batcher writes the journal and its rollovers.
type batcher struct {
	*term
	table    *table
	storage  *storage
	pipeline *pipeline
	running  sync.WaitGroup

	rolloverMu sync.Mutex // held during a rollover

	writeMu sync.Mutex // held during a write, and guards the fields below
	stored  []uint64   // the sequences of the journal in RUNS, in order
	// Buffers for the next write.
	spare   []*pendingStatus
	entries []journal.Entry
	encoded []byte

	// Guarded by table.mu.
	dirty        bool // it was written after the latest rollover began
	rollingOver  bool
	rolledOverAt time.Time
}

// start continues the journal that has these sequences. It precedes the first tick.
func (b *batcher) start(stored []uint64) {
	b.stored = stored
	b.dirty = len(stored) > 0
	b.rolledOverAt = time.Now()
	b.running.Go(b.writeJournal)
}

// writeJournal writes batches until the term ends.
func (b *batcher) writeJournal() {
	for b.ctx.Err() == nil {
		startedAt := time.Now()
		more, window := b.writeBatch()
		if more {
			continue
		}
		time.Sleep(window - time.Since(startedAt))
		select {
		case <-b.pipeline.wake:
		case <-b.ctx.Done():
		}
	}
}

// writeBatch stores waiting deltas and replies to their publishers. It reports whether some did
// not fit, and the time from this write to the next.
func (b *batcher) writeBatch() (more bool, window time.Duration) {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	batch, entries, more := b.takeBatch()
	if len(entries) > 0 {
		if err := b.writeEntries(entries); err != nil {
			b.fail(err)
		}
		clear(entries)
		b.entries = entries
	}
	active := b.confirmActive()
	defer b.pipeline.flush()
	b.table.mu.Lock()
	defer b.table.mu.Unlock()
	b.dirty = b.dirty || len(entries) > 0
	for _, pending := range batch {
		pending.run.awaitingJournal--
		if !active {
			pending.setResponse(errUnavailable.Response())
		}
		b.pipeline.finishLocked(pending, pending.response)
		if pending.IsAppended() { // the sender of an event still reads its response
			b.pipeline.recycleLocked(pending)
		}
	}
	clear(batch)
	b.spare = nil
	if !more { // otherwise the rest of its array still waits
		b.spare = batch[:0]
	}
	if b.deps.CommitsStatuses {
		return more, 0
	}
	return more, windowAfter(len(entries), len(b.table.busy), crowdedWindow)
}

// windowAfter returns the time from a batch of deltas to the next.
func windowAfter(deltas, streamingRuns int, ifCrowded time.Duration) time.Duration {
	switch {
	case streamingRuns >= crowdedRuns && deltas >= crowdedBatch:
		return ifCrowded
	case streamingRuns >= batchingRuns:
		return batchWindow
	}
	return 0
}

// writeEntries adds a message to the journal. The commit of STATUS is not enough for a delta, because
// retention may remove it before the power returns. The caller must hold b.writeMu.
func (b *batcher) writeEntries(entries []journal.Entry) error {
	var last uint64
	if len(b.stored) > 0 {
		last = b.stored[len(b.stored)-1]
	}
	b.encoded = journal.AppendEntries(b.encoded[:0], entries)
	seq, err := b.store.WriteEntries(b.ctx, last, b.encoded)
	if err != nil {
		return err
	}
	b.stored = append(b.stored, seq)
	return b.store.CommitEntries(b.ctx)
}

func (b *batcher) takeBatch() (batch []*pendingStatus, entries []journal.Entry, more bool) {
	b.table.mu.Lock()
	defer b.table.mu.Unlock()
	batch = b.pipeline.waiting
	b.pipeline.waiting = b.spare
	size := 0
	entries = b.entries[:0]
	for i, pending := range batch {
		if size >= batchBytes {
			b.pipeline.waiting = batch[i:]
			return batch[:i], entries, true
		}
		if r := pending.run; pending.IsAppended() && !r.Deleted {
			entries = append(entries, journal.NewEntry(r.key(), r.Started, pending.attempt, &pending.Delta))
			size += pending.Size + journal.EntryOverhead
		}
	}
	return batch, entries, false
}

// startRolloverLocked starts a rollover in the background if one is due.
func (b *batcher) startRolloverLocked(now time.Time) {
	if !b.dirty || b.rollingOver || now.Sub(b.rolledOverAt) < rolloverInterval {
		return
	}
	b.dirty = false
	b.rollingOver = true
	b.running.Go(func() {
		_ = b.rollOver() // a failure has ended the term
		b.table.mu.Lock()
		defer b.table.mu.Unlock()
		b.rollingOver = false
		b.rolledOverAt = time.Now()
	})
}

// rollOver saves the text of all runs, and then deletes the journal entries that existed when
// it began.
func (b *batcher) rollOver() error {
	b.rolloverMu.Lock()
	defer b.rolloverMu.Unlock()
	b.writeMu.Lock()
	saved := slices.Clone(b.stored)
	b.writeMu.Unlock()
	b.table.mu.Lock()
	busy := slices.Collect(maps.Keys(b.table.busy))
	b.table.mu.Unlock()
	_ = journal.InParallel(busy, func(r *run) error {
		r.writeMu.Lock()
		defer r.writeMu.Unlock()
		_ = b.storage.saveAndCompact(r) // a failure ends the term, unless the run was deleted
		return nil
	})
	if !b.confirmActive() || len(saved) == 0 {
		return b.ctx.Err()
	}
	return b.failOn(b.removeOldest(saved))
}

// removeOldest deletes the first messages of the journal. Writes wait only for the last of them, which
// their compare-and-set may name.
func (b *batcher) removeOldest(sequences []uint64) error {
	if err := b.store.CommitRuns(b.ctx); err != nil { // the chunks that replace them
		return err
	}
	last := len(sequences) - 1
	if err := b.store.Remove(b.ctx, sequences[:last]...); err != nil {
		return err
	}
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	b.stored = slices.Delete(b.stored, 0, len(sequences))
	return b.store.Remove(b.ctx, sequences[last])
}
