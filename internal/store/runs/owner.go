package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// reconnectGrace is added to timeouts after a disturbance, for workers to reconnect.
	reconnectGrace = 3 * time.Second
	saveAfter      = 250 * time.Millisecond
	ackTimeout     = 5 * time.Second
	// runOverhead is what a run counts towards Options.StorageBytes beside its contents.
	runOverhead = 2 << 10
)

// owner holds the runs for one term of leadership.
type owner struct {
	*Service
	ctx    context.Context // ends with the term
	resign context.CancelFunc
	subs   []*nats.Subscription
	inbox  string // prefix of acknowledgements

	// Set by recover.
	epoch  string
	maxAge time.Duration
	// writeThrough delays acknowledgements until RUNS has the text, because retention is so
	// short that STATUS could drop a delta before it is copied.
	writeThrough bool

	deleting sync.RWMutex // held for writing while runs are deleted, for reading by start

	mu      sync.Mutex // guards what follows, and the fields of every run
	runs    map[status.ConversationID]map[string]*run
	open    map[*run]struct{}
	ended   []*run // oldest first
	flights map[uint64]*flight
	token   uint64
	lastSeq uint64 // highest known sequence of STATUS
	started time.Time
	resumed time.Time // end of the latest disturbance
	bytes   int64
	sweep   bool // expire is at work
}

// run is a run in memory.
type run struct {
	c    status.ConversationID
	id   string
	turn sync.Mutex // held during writes to RUNS and snapshots; taken before owner.mu

	rec               record // Rev is 0 until it has started
	timeout           time.Duration
	stateSeq, textSeq uint64 // last sequences in RUNS
	seq, savedSeq     uint64 // last sequences in STATUS
	scope             string // makes message ids unique to this run
	heard             time.Time
	changed           chan struct{} // closed by the next event
	size              int64
	busy, gone        bool // a timer's work is in progress; it was deleted

	text
	queue   []*flight // sent to STATUS, in order
	closing bool      // an end is being written
	held    []*flight // arrived while closing
}

func newOwner(s *Service) *owner {
	o := &owner{Service: s, inbox: s.deps.Ingest.NewInbox() + ".", runs: map[status.ConversationID]map[string]*run{}, open: map[*run]struct{}{}, flights: map[uint64]*flight{}}
	o.ctx, o.resign = context.WithCancel(s.ctx)
	return o
}

// active reports whether the term goes on.
func (o *owner) active() bool {
	if o.deps.Clustered && (!o.deps.Leads() || time.Since(o.began)-time.Duration(o.ticked.Load()) > maxStall) {
		o.resign()
	}
	return o.ctx.Err() == nil
}

// fail ends the term. The next one recovers from the streams.
func (o *owner) fail(err error) {
	if err != nil && o.ctx.Err() == nil {
		o.deps.Logger.Warn("runs are unavailable until they are reloaded from the streams", "error", err)
	}
	o.resign()
}

func (o *owner) close() {
	o.resign()
	for _, sub := range o.subs {
		_ = sub.Unsubscribe()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for r := range o.open {
		o.abandon(r, errUnavailable)
	}
}

// abandon rejects the run's statuses that have no reply yet. mu is held.
func (o *owner) abandon(r *run, why *status.Error) {
	for _, f := range slices.Concat(r.queue, r.held, r.unanswered) {
		delete(o.flights, f.token)
		o.finish(f, why.Response())
	}
	r.queue, r.held, r.unanswered = nil, nil, nil
}

func (o *owner) subscribe(nc *nats.Conn, subject, queue string, h nats.MsgHandler) error {
	sub, err := nc.QueueSubscribe(subject, queue, h)
	if err == nil {
		o.subs = append(o.subs, sub)
	}
	return err
}

// recover loads the records, and completes the open runs from STATUS.
func (o *owner) recover() error {
	if err := o.subscribe(o.deps.Ingest, o.inbox+"*", "", o.acknowledged); err != nil {
		return err
	}
	if o.deps.Clustered {
		if err := errors.Join(o.deps.State.Publish(electedSubject, nil), o.subscribe(o.deps.Ingest, StatusSubject, "owner", o.routed)); err != nil {
			return err
		}
		pause.For(o.ctx.Done(), settleTime)
	}
	var info jetstream.StreamInfo
	if err := api(o.ctx, o.deps.Reads, "INFO."+streamStatus, struct{}{}, &info); err != nil {
		return err
	}
	c := info.Config
	o.epoch, o.maxAge, o.lastSeq = history.EpochOf(info.Created, c.Metadata), c.MaxAge, info.State.LastSeq
	o.writeThrough = c.MaxAge < time.Hour || c.MaxBytes < 256<<20 || c.MaxMsgsPerSubject < 10_000
	var unfinished []*run
	err := scan(o.ctx, o.deps.State, streamRuns, runSubject("*", "*", kindState), 0, func(seq uint64, _ nats.Header, data []byte) bool {
		var rec record
		if err := json.Unmarshal(data, &rec); err != nil || !status.ValidRunID(rec.ID) || !status.ValidRunID(string(rec.Conversation)) {
			o.deps.Logger.Warn("skipping an unreadable run record", "sequence", seq)
			return true
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		r := o.runs[rec.Conversation][rec.ID]
		if r == nil {
			r = o.add(rec)
			unfinished = append(unfinished, r)
		}
		r.rec, r.stateSeq, r.seq, r.progress = rec, seq, rec.Seq, rec.Progress
		o.resize(r, int64(len(data)+rec.TextBytes+runOverhead)-r.size)
		return true
	})
	for _, r := range unfinished {
		if err == nil && (!r.rec.State.Ended() || r.rec.Pending != nil) {
			err = o.catchUp(r, info.State.LastSeq)
		}
	}
	if err != nil {
		return err
	}
	o.mu.Lock()
	for r := range o.open {
		if r.rec.State.Ended() {
			o.retire(r)
		}
	}
	slices.SortFunc(o.ended, func(a, b *run) int { return a.rec.EndedAt.Compare(b.rec.EndedAt) })
	o.resumed = time.Now()
	o.mu.Unlock()
	if o.deps.Clustered {
		return o.subscribe(o.deps.State, requestSubject, "owner", o.serve)
	}
	return nil
}

// catchUp applies what STATUS has beyond RUNS, and publishes a pending event that it lacks.
func (o *owner) catchUp(r *run, last uint64) error {
	if err := o.loadText(r); err != nil {
		return err
	}
	if r.seq > last { // STATUS was re-created
		r.seq = last
	}
	r.savedSeq = r.seq
	rec, changed := r.rec, r.rec.Pending != nil
	err := scan(o.ctx, o.deps.Reads, streamStatus, status.ConversationSubjects(r.c), r.seq, func(seq uint64, h nats.Header, data []byte) bool {
		kind := h.Get(status.HeaderRun)
		if kind == "" {
			return seq < last
		}
		fields := status.RunFieldsOf(data)
		if fields.Run != r.id {
			return seq < last
		}
		var m struct {
			Category status.Category
			Metadata event
		}
		_ = json.Unmarshal(data, &m) // a publisher's metadata need not fit
		f := &flight{}
		switch {
		case kind != status.RunHeaderEvent:
			f, _ = newFlight(m.Category, fields, h.Get(status.HeaderMsgID), data)
		case m.Metadata.Rev == rec.Rev:
			rec.Pending = nil
		case m.Metadata.Rev == rec.Rev+1: // a backup copies RUNS before STATUS
			rec, changed = rec.apply(m.Metadata), true
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.reserve(r, f)
		r.append(f, seq)
		return seq < last
	})
	if err != nil {
		return fmt.Errorf("recover run %s: %w", r.id, err)
	}
	if err := o.save(r); err != nil || !changed {
		return err
	}
	return o.announce(r, rec)
}

// add indexes a run as open. mu is held.
func (o *owner) add(rec record) *run {
	r := &run{c: rec.Conversation, id: rec.ID, rec: rec, timeout: durationOr(rec.Timeout, defaultTimeout), changed: make(chan struct{})}
	r.scope = fmt.Sprintf(":%s:%x", r.id, rec.StartedAt.UnixNano())
	if o.runs[r.c] == nil {
		o.runs[r.c] = map[string]*run{}
	}
	o.runs[r.c][r.id], o.open[r] = r, struct{}{}
	if rec.StartedAt.After(o.started) {
		o.started = rec.StartedAt
	}
	return r
}

// retire releases what only an open run needs. mu is held.
func (o *owner) retire(r *run) {
	delete(o.open, r)
	o.ended = append(o.ended, r)
	r.text = text{progress: r.progress}
}

// remove forgets a run. mu is held.
func (o *owner) remove(r *run) {
	if r.gone {
		return
	}
	r.gone = true
	o.abandon(r, status.ErrRunEnded.Withf("run %q was deleted", r.id))
	o.resize(r, -r.size)
	close(r.changed)
	delete(o.open, r)
	if delete(o.runs[r.c], r.id); len(o.runs[r.c]) == 0 {
		delete(o.runs, r.c)
	}
}

func (o *owner) resize(r *run, by int64) { r.size, o.bytes = r.size+by, o.bytes+by }

// tick starts the work that is due.
func (o *owner) tick(stalled bool) {
	disturbed := stalled || o.deps.Disturbed()
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if disturbed {
		o.resumed = now
	}
	for r := range o.open {
		if len(r.queue) > 0 && now.Sub(r.queue[0].sent) > ackTimeout {
			o.fail(errors.New("the stream STATUS does not acknowledge"))
		}
		if o.due(r, now) != nil || r.seq != r.savedSeq && now.Sub(r.unsavedSince) >= saveAfter {
			o.attend(r)
		}
	}
	if !o.sweep && o.expired(now) != nil {
		o.sweep = true
		go o.expire() // ends with the term at the latest
	}
}

// due returns the timeout that has passed, if any. mu is held.
func (o *owner) due(r *run, now time.Time) *event {
	calm := now.Sub(o.resumed) - reconnectGrace
	switch r.rec.State {
	case status.RunRunning:
		if now.Sub(r.heard) > r.timeout && (calm > r.timeout || r.heard.After(o.resumed)) {
			return &event{Kind: eventEnded, State: status.RunTimedOut}
		}
	case status.RunWaiting:
		for id, q := range r.rec.Questions {
			if q.State == status.QuestionOpen && now.After(q.ExpiresAt) && (q.AskedAt.After(o.resumed) || calm > min(q.ExpiresAt.Sub(q.AskedAt), time.Minute)) {
				return &event{Kind: eventExpired, Question: id}
			}
		}
	}
	return nil
}

// attend saves the run's text and applies its timeouts in the background. mu is held.
func (o *owner) attend(r *run) {
	if r.busy {
		return
	}
	r.busy = true
	go func() { // ends with the term at the latest
		r.turn.Lock()
		defer r.turn.Unlock()
		o.mu.Lock()
		r.busy = false
		e := o.due(r, time.Now())
		o.mu.Unlock()
		if o.save(r) == nil && e != nil {
			_ = o.commit(r, *e) // a failure ends the term
		}
	}()
}

// expired returns the oldest ended run if it is due for deletion. mu is held.
func (o *owner) expired(now time.Time) *run {
	for len(o.ended) > 0 && o.ended[0].gone {
		o.ended[0], o.ended = nil, o.ended[1:]
	}
	if len(o.ended) > 0 && (now.Sub(o.ended[0].rec.EndedAt) > o.maxAge || o.bytes > o.opts.StorageBytes/10*9) {
		return o.ended[0]
	}
	return nil
}

func (o *owner) expire() {
	for more := true; more && o.ctx.Err() == nil; {
		o.deleting.Lock()
		o.mu.Lock()
		r := o.expired(time.Now())
		if more = r != nil; more {
			o.remove(r)
		}
		o.sweep = more
		o.mu.Unlock()
		if more {
			if err := purge(o.ctx, o.deps.State, runSubject(r.c, r.id, "*")); err != nil {
				o.fail(err)
			}
		}
		o.deleting.Unlock()
	}
}

func (o *owner) deleteAll(c status.ConversationID) error {
	o.deleting.Lock()
	defer o.deleting.Unlock()
	var all []*run
	o.mu.Lock()
	for _, r := range o.runs[c] {
		all = append(all, r)
	}
	o.mu.Unlock()
	for _, r := range all {
		r.turn.Lock() // no write is in progress
		o.mu.Lock()
		o.remove(r)
		o.mu.Unlock()
		r.turn.Unlock()
	}
	err := purge(o.ctx, o.deps.State, runSubject(c, "*", "*"))
	if err != nil {
		o.fail(err)
	}
	return err
}

func (o *owner) saveAll() {
	var unsaved []*run
	o.mu.Lock()
	for r := range o.open {
		if r.seq != r.savedSeq {
			unsaved = append(unsaved, r)
		}
	}
	o.mu.Unlock()
	defer time.AfterFunc(maxStall, o.resign).Stop()
	for _, r := range unsaved {
		r.turn.Lock()
		_ = o.save(r) // the next owner recovers it from STATUS
		r.turn.Unlock()
	}
}
