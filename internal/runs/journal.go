package runs

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// Retention can remove a delta from STATUS at any time, also while no node owns the runs. So a
// delta is acknowledged only when RUNS has it too. The journal makes that one write for the
// waiting deltas of all runs. A checkpoint moves them into their runs' chunks.

const (
	// journalSubject cannot collide with a run's subject, because "~" is not valid in an ID.
	journalSubject = "run.~.~.journal"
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

	checkpointInterval = 2 * time.Second
)

// journalEntry is one delta. A journal message is an array of them.
type journalEntry struct {
	Conversation status.ConversationID `json:"c"`
	Run          string                `json:"run"`
	Started      int64                 `json:"started"` // distinguishes runs with the same id
	Offset       int                   `json:"offset"`  // text.length before it
	Category     status.Category       `json:"category"`
	Part         string                `json:"part"`
	Text         string                `json:"text"`
	Seq          uint64                `json:"seq"`
	ID           uint64                `json:"id,omitempty"`
	Sum          uint32                `json:"sum,omitempty"`
	Attempt      status.Attempt        `json:"attempt,omitempty"` // only after the first
	Replace      bool                  `json:"replace,omitempty"`
	Half         rune                  `json:"half,omitempty"`
}

// entryOverhead is an upper bound for an entry's size beyond its status's payload.
const entryOverhead = 300

type journal struct {
	wake    chan struct{}
	running sync.WaitGroup

	writeMu sync.Mutex // held during a write or a purge, and guards last; taken before owner.mu
	last    uint64     // sequence in RUNS; 0 if the journal is empty

	// Guarded by owner.mu.
	waiting        []*pendingStatus // deltas, and the replies that must not overtake them
	dirty          bool             // it was written after the latest checkpoint began
	checkpointing  bool
	checkpointedAt time.Time
}

// replyAfterJournal sends the reply once RUNS has the run's text so far. The caller must hold
// mu.
func (o *owner) replyAfterJournal(r *run, f *pendingStatus, response []byte) {
	if f.appendedAt == 0 && r.awaitingJournal == 0 {
		o.finish(f, response)
		return
	}
	f.run, f.response = r, response
	r.awaitingJournal++
	o.track(f)
	o.journal.waiting = append(o.journal.waiting, f)
	pause.Wake(o.journal.wake)
}

// writeJournal writes batches until the term ends.
func (o *owner) writeJournal() {
	for o.ctx.Err() == nil {
		startedAt := time.Now()
		more, window := o.writeBatch()
		if more {
			continue
		}
		time.Sleep(window - time.Since(startedAt))
		select {
		case <-o.journal.wake:
		case <-o.ctx.Done():
		}
	}
}

// writeBatch stores waiting deltas and replies to their publishers. It reports whether some did
// not fit, and the time from this write to the next.
func (o *owner) writeBatch() (more bool, window time.Duration) {
	j := &o.journal
	j.writeMu.Lock()
	defer j.writeMu.Unlock()
	batch, entries, more := o.nextBatch()
	if len(entries) > 0 {
		j.last, _, _ = o.write(journalSubject, j.last, entries, nil) // a failure ends the term
	}
	active := o.active()
	o.mu.Lock()
	defer o.mu.Unlock()
	j.dirty = j.dirty || len(entries) > 0
	for _, f := range batch {
		if f.run.awaitingJournal--; !active {
			f.response = errUnavailable.Response()
		}
		o.finish(f, f.response)
	}
	switch streaming := len(o.busy); {
	case streaming >= crowdedRuns && len(entries) >= crowdedBatch:
		window = crowdedWindow
	case streaming >= batchingRuns:
		window = batchWindow
	}
	return more, window
}

func (o *owner) nextBatch() (batch []*pendingStatus, entries []journalEntry, more bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch, o.journal.waiting = o.journal.waiting, nil
	size := 0
	entries = make([]journalEntry, 0, min(len(batch), batchBytes/entryOverhead))
	for i, f := range batch {
		if size >= batchBytes {
			o.journal.waiting = batch[i:]
			return batch[:i], entries, true
		}
		if r := f.run; f.appendedAt != 0 && !r.deleted {
			entries = append(entries, journalEntry{r.c, r.id, r.started, f.offset, f.category, f.part, f.text, f.appendedAt, f.id, f.sum, f.attempt, f.replace, f.half})
			size += f.size + entryOverhead
		}
	}
	return batch, entries, false
}

// startCheckpoint starts a checkpoint in the background if one is due. The caller must hold mu.
func (o *owner) startCheckpoint(now time.Time) {
	j := &o.journal
	if !j.dirty || j.checkpointing || now.Sub(j.checkpointedAt) < checkpointInterval {
		return
	}
	j.dirty, j.checkpointing = false, true
	j.running.Go(func() {
		_ = o.checkpoint() // a failure has ended the term
		o.mu.Lock()
		defer o.mu.Unlock()
		j.checkpointing, j.checkpointedAt = false, time.Now()
	})
}

// checkpoint saves the text of all runs, and then purges the journal entries that existed when
// it began.
func (o *owner) checkpoint() error {
	j := &o.journal
	j.writeMu.Lock()
	upTo := j.last
	j.writeMu.Unlock()
	o.mu.Lock()
	busy := slices.Collect(maps.Keys(o.busy))
	o.mu.Unlock()
	var saves errgroup.Group
	saves.SetLimit(workers)
	for _, r := range busy {
		saves.Go(func() error {
			r.writeMu.Lock()
			defer r.writeMu.Unlock()
			_ = o.saveAndCompact(r) // a failure ends the term, unless the run was deleted
			return nil
		})
	}
	_ = saves.Wait()
	j.writeMu.Lock()
	defer j.writeMu.Unlock()
	if !o.active() || upTo == 0 {
		return o.ctx.Err()
	}
	err := api(o.ctx, o.deps.State, "PURGE."+streamRuns, map[string]any{"filter": journalSubject, "seq": upTo + 1}, nil)
	if err != nil {
		o.fail(err)
	} else if j.last <= upTo {
		j.last = 0
	}
	return err
}

// readJournal returns the entries of the runs in memory. It is part of recovery.
func (o *owner) readJournal(ctx context.Context) (map[*run][]journalEntry, error) {
	all := map[*run][]journalEntry{}
	err := scan(ctx, o.deps.State, streamRuns, journalSubject, 0, func(seq uint64, _ nats.Header, data []byte) bool {
		var entries []journalEntry
		if json.Unmarshal(data, &entries) != nil {
			o.deps.Logger.Error("skipping an unreadable message of the run journal", "sequence", seq)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.journal.last, o.journal.dirty = seq, true
		for _, delta := range entries {
			if e := o.lookup(delta.Conversation, delta.Run); e != nil && e.started == delta.Started && !e.state.Ended() && delta.Attempt == e.run.rec.laterAttempt() {
				all[e.run] = append(all[e.run], delta)
			}
		}
		return true
	})
	return all, err
}

// applyJournal appends the entries that the run's chunks lack, up to the first that does not
// continue its text. It returns the length that the text had after the last entry.
func (o *owner) applyJournal(r *run, entries []journalEntry) (length int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range entries {
		if length = e.Offset + lengthOf(e.Text); e.Offset == r.length {
			// The size as JSON is not known here. An escape takes at most six bytes.
			f := &pendingStatus{category: e.Category, part: e.Part, text: e.Text, id: e.ID, sum: e.Sum, replace: e.Replace, half: e.Half,
				size: 6*(len(e.Text)+len(e.Part)) + entryOverhead}
			o.reserve(r, f)
			r.append(f, e.Seq)
		}
	}
	return length
}
