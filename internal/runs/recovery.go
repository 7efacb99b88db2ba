package runs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// settleTime lets the last writes of another node's owner arrive.
	settleTime = 250 * time.Millisecond
	// workers is how many runs are recovered or saved at a time.
	workers = 16
)

// retention caches the age limit of STATUS.
type retention struct {
	maxAge time.Duration
	read   time.Time
}

func (o *owner) readRetention() (info jetstream.StreamInfo, err error) {
	if err = api(o.ctx, o.deps.Reads, "INFO."+streamStatus, struct{}{}, &info); err != nil {
		return info, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.retention = retention{info.Config.MaxAge, time.Now()}
	return info, nil
}

// awaitEarlierWrites returns the state of STATUS once it has stored everything that earlier
// owners sent, and the last sequence of RUNS, which may be 0 on a standalone node.
func (o *owner) awaitEarlierWrites(first bool) (info jetstream.StreamInfo, runsSeq uint64, err error) {
	if first && !o.deps.Clustered {
		info, err = o.readRetention()
		return info, 0, err
	}
	ctx, cancel := context.WithTimeout(o.ctx, requestTimeout)
	defer cancel()
	// A write to RUNS that is even later makes a compare-and-set fail.
	if runsSeq, err = barrier(ctx, o.deps.State, runSubject("_", "_", kindState)); err != nil {
		return info, 0, err
	}
	want, err := o.LastSequence(ctx)
	for err == nil {
		if info, err = o.readRetention(); err != nil || info.State.LastSeq >= want {
			break
		}
		pause.For(ctx.Done(), tickInterval/10)
		var seq uint64
		seq, err = o.LastSequence(ctx)
		want = min(want, seq)
	}
	return info, runsSeq, err
}

// recover loads the records, and completes the open runs from STATUS. first is true for the
// first term of the process.
func (o *owner) recover(first bool) error {
	acks, err := inproc.Subscribe(o.deps.Ingest, o.inbox+"*", "", inproc.Handler{Message: o.handleAck})
	if err != nil {
		return err
	}
	o.subs = append(o.subs, acks)
	if o.deps.Clustered {
		reset := func(m *nats.Msg) {
			o.resign()
			_ = m.Respond(nil)
		}
		err := errors.Join(o.deps.State.Publish(electedSubject, nil), o.subscribe(o.deps.State, lostSubject, o.handleLost),
			o.subscribe(o.deps.State, resetSubject, reset), o.subscribe(o.deps.Ingest, StatusSubject, o.handleForwarded))
		if err != nil {
			return err
		}
		pause.For(o.ctx.Done(), settleTime)
	}
	info, runsSeq, err := o.awaitEarlierWrites(first)
	if err != nil {
		return err
	}
	o.epoch, o.lastSeq = history.EpochOf(info.Created, info.Config.Metadata), info.State.LastSeq
	o.writesLostAt = history.WritesLostAt(info.Config.Metadata)
	unfinished, err := o.loadRecords()
	if err != nil {
		return err
	}
	journal, err := o.readJournal(o.ctx)
	if err != nil {
		return err
	}
	if err := o.recoverTexts(unfinished, journal, runsSeq); err != nil {
		return err
	}
	if err := o.catchUp(unfinished, journal, info.State.LastSeq); err != nil {
		return err
	}
	o.journal.running.Go(o.writeJournal)
	o.mu.Lock()
	defer o.mu.Unlock()
	byEnd := func(a, b *entry) int { return cmp.Compare(a.ended, b.ended) }
	slices.SortFunc(o.ended, byEnd)
	slices.SortFunc(o.recent, byEnd)
	slices.SortFunc(o.inRetryWindow, byEnd)
	o.journal.checkpointedAt = time.Now()
	if o.bytes > o.limit && len(o.ended) > 0 { // lowering the setting must not delete runs
		o.deps.Logger.Warn("stored runs exceed runs.storage, which applies once enough of them have expired", "bytes", o.bytes)
		o.limit = o.bytes * 100 / rejectAbovePercent
	}
	o.advance(time.Now(), true)
	return o.ctx.Err()
}

// loadRecords fills the index. It returns the runs that are open or have a pending event.
func (o *owner) loadRecords() (unfinished []*run, err error) {
	entries := map[string]*entry{} // a lagging replica, or a backup, may have a record that was replaced
	err = scan(o.ctx, o.deps.State, streamRuns, subjectsOf("*", kindState), 0, func(seq uint64, _ nats.Header, data []byte) bool {
		rec, ok := decodeRecord(data)
		if !ok {
			o.deps.Logger.Warn("skipping an unreadable run record", "sequence", seq)
			return true
		}
		if rec.CancelRequested && rec.State == status.RunWaiting { // release db59649 left the questions open
			rec = rec.apply(event{Kind: eventCancel, Rev: rec.Rev, User: rec.CancelledBy})
		}
		e := newEntry(rec)
		e.size, e.textSize = int64(runOverhead+len(data)+rec.ChunkBytes), int64(rec.ChunkBytes)
		if !rec.State.Ended() || rec.Pending != nil || time.Since(rec.EndedAt) < archiveAfter {
			e.run = newRun(e, rec)
			e.run.stateSeq, e.run.recordBytes = seq, len(data)
		}
		entries[runSubject(e.c, e.id, kindState)] = e
		return true
	})
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range slices.SortedFunc(maps.Values(entries), func(a, b *entry) int { return cmp.Compare(a.started, b.started) }) {
		o.add(e)
		if e.run == nil {
			continue
		}
		if e.state.Ended() {
			o.recent = append(o.recent, e)
		}
		if e.state.Ended() && e.run.rec.Pending == nil {
			e.run.deferText(0)
		} else {
			unfinished = append(unfinished, e.run)
		}
	}
	return unfinished, err
}
