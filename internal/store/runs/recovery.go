package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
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
	// recoveryWorkers is how many conversations are recovered at a time.
	recoveryWorkers = 16
)

// retention is what follows from the limits of STATUS.
type retention struct {
	maxAge time.Duration
	// writeThrough delays acknowledgements until RUNS has the text, because retention is so
	// short that STATUS could drop a delta before it is copied.
	writeThrough bool
	interval     int // statuses of a conversation between two checkpoints
	read         time.Time
}

func (o *owner) readRetention() (info jetstream.StreamInfo, err error) {
	if err = api(o.ctx, o.deps.Reads, "INFO."+streamStatus, struct{}{}, &info); err != nil {
		return info, err
	}
	c := info.Config
	o.mu.Lock()
	defer o.mu.Unlock()
	o.retention = retention{c.MaxAge, c.MaxAge < time.Hour || c.MaxBytes < 256<<20 || c.MaxMsgsPerSubject < 10_000, intervalFor(c.MaxMsgsPerSubject), time.Now()}
	return info, nil
}

// settle returns the state of STATUS once it has stored all that earlier owners have sent.
func (o *owner) settle(first bool) (jetstream.StreamInfo, error) {
	if first && !o.deps.Clustered {
		return o.readRetention()
	}
	ctx, cancel := context.WithTimeout(o.ctx, requestTimeout)
	defer cancel()
	// A write to RUNS that is even later makes a compare-and-set fail.
	if _, err := barrier(ctx, o.deps.State, runSubject("_", "_", kindState)); err != nil {
		return jetstream.StreamInfo{}, err
	}
	for want := ^uint64(0); ; {
		seq, err := barrier(ctx, o.deps.Ingest, status.IngestSubject("_", "_"))
		if err != nil {
			return jetstream.StreamInfo{}, err
		}
		want = min(want, seq)
		if info, err := o.readRetention(); err != nil || info.State.LastSeq >= want {
			return info, err
		}
		pause.For(ctx.Done(), tickEvery/10)
	}
}

// recover loads the records, and completes the open runs from STATUS. first is true for the
// first term of the process.
func (o *owner) recover(first bool) error {
	acks, err := inproc.Subscribe(o.deps.Ingest, o.inbox+"*", "", inproc.Handler{Message: o.acknowledged})
	if err != nil {
		return err
	}
	o.subs = append(o.subs, acks)
	if o.deps.Clustered {
		reset := func(m *nats.Msg) {
			o.resign()
			_ = m.Respond(nil)
		}
		err := errors.Join(o.deps.State.Publish(electedSubject, nil),
			o.subscribe(o.deps.State, resetSubject, reset), o.subscribe(o.deps.Ingest, StatusSubject, o.routed))
		if err != nil {
			return err
		}
		pause.For(o.ctx.Done(), settleTime)
	}
	info, err := o.settle(first)
	if err != nil {
		return err
	}
	o.epoch, o.lastSeq = history.EpochOf(info.Created, info.Config.Metadata), info.State.LastSeq
	unfinished, err := o.loadRecords()
	if err != nil {
		return err
	}
	var workers sync.WaitGroup
	slots := make(chan struct{}, recoveryWorkers)
	for c, runs := range unfinished {
		slots <- struct{}{}
		workers.Go(func() {
			defer func() { <-slots }()
			if err := o.catchUp(c, runs, info.State.LastSeq); err != nil {
				o.fail(fmt.Errorf("recover the runs of conversation %s: %w", c, err))
			}
		})
	}
	workers.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	byEnd := func(a, b *entry) int { return cmp.Compare(a.ended, b.ended) }
	slices.SortFunc(o.ended, byEnd)
	slices.SortFunc(o.recent, byEnd)
	if o.bytes > o.limit && len(o.ended) > 0 { // a changed setting deletes nothing
		o.deps.Logger.Warn("stored runs exceed runs.storage, which applies once enough of them have expired", "bytes", o.bytes)
		o.limit = o.bytes / 8 * 10
	}
	o.advance(time.Now(), true)
	return o.ctx.Err()
}

// loadRecords fills the index. It returns the runs that stay in memory.
func (o *owner) loadRecords() (map[status.ConversationID]map[string]*run, error) {
	entries := map[string]*entry{} // a lagging replica may return a record that was replaced
	err := scan(o.ctx, o.deps.State, streamRuns, runSubject("*", "*", kindState), 0, func(seq uint64, _ nats.Header, data []byte) bool {
		var rec record
		if err := json.Unmarshal(data, &rec); err != nil || !status.ValidRunID(rec.ID) || !status.ValidRunID(string(rec.Conversation)) {
			o.deps.Logger.Warn("skipping an unreadable run record", "sequence", seq)
			return true
		}
		e := newEntry(rec)
		e.size = int64(runOverhead + len(data) + rec.ChunkBytes)
		if !rec.State.Ended() || rec.Pending != nil || time.Since(rec.EndedAt) < archiveAfter {
			e.run = newRun(e, rec)
			e.run.stateSeq, e.run.recordBytes = seq, len(data)
		}
		entries[runSubject(e.c, e.id, kindState)] = e
		return true
	})
	loaded := map[status.ConversationID]map[string]*run{}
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
		if loaded[e.c] == nil {
			loaded[e.c] = map[string]*run{}
		}
		loaded[e.c][e.id] = e.run
	}
	return loaded, err
}

// catchUp applies what STATUS has beyond RUNS, up to its sequence last, and publishes the
// pending events that it lacks.
func (o *owner) catchUp(c status.ConversationID, runs map[string]*run, last uint64) error {
	from := last
	records := map[*run]record{} // those that have to be written again
	for id, r := range runs {
		if err := o.loadText(r); err != nil {
			return err
		}
		if r.rec.State.Ended() && r.rec.Pending == nil {
			delete(runs, id)
			continue
		}
		if r.seq > last || r.rec.Pending != nil { // STATUS was re-created, or is from a backup
			r.seq, records[r] = min(r.seq, last), r.rec
		}
		if e := r.rec.Pending; e != nil {
			o.audit(r, *e) // at least once
		}
		from = min(from, r.seq)
	}
	if from < last {
		err := scan(o.ctx, o.deps.Reads, streamStatus, status.ConversationSubjects(c), from, func(seq uint64, h nats.Header, data []byte) bool {
			if h.Get(status.HeaderRun) != "" {
				fields := status.RunFieldsOf(data)
				if r := runs[fields.Run]; r != nil && seq > r.seq {
					o.replay(r, records, fields, seq, h, data)
				}
			}
			return seq < last
		})
		if err != nil {
			return err
		}
	}
	for _, r := range runs {
		_, err := o.save(r)
		if rec, changed := records[r]; changed && err == nil {
			err = o.announce(r, rec)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replay applies a stored status of the run.
func (o *owner) replay(r *run, records map[*run]record, fields status.RunFields, seq uint64, h nats.Header, data []byte) {
	rec, changed := records[r]
	if !changed {
		rec = r.rec
	}
	f := &flight{}
	var m struct{ Metadata event }
	switch {
	case h.Get(status.HeaderRun) != status.RunHeaderEvent:
		cat, _ := status.CategoryOf(data)
		f, _ = newFlight(cat, fields, h.Get(status.HeaderMsgID), data)
	case json.Unmarshal(data, &m) != nil:
	case m.Metadata.Rev == rec.Rev && changed:
		rec.Pending = nil
		records[r] = rec
	case m.Metadata.Rev == rec.Rev+1: // RUNS is from a backup that copied it first
		rec.Pending = nil
		records[r] = rec.apply(m.Metadata)
	}
	if rec.State.Ended() && f.part != "" { // a late write of a deposed owner
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	r.reserve(f)
	r.append(f, seq)
}
