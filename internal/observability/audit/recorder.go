package audit

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Stats holds a Recorder's counters. Recorded always equals Written plus Lost plus the events
// in open records.
type Stats struct {
	Recorded   uint64 // events received
	Written    uint64 // events in acknowledged records
	Lost       uint64 // events not written before Stop timed out, or received after Stop
	Overflowed uint64 // recorded events that were only counted in overflow records
	Records    uint64 // acknowledged records
	Retries    uint64 // repeated writes
	Open       int    // records that are aggregating or waiting to be written

	Acts ActionStats // administrative actions, not included in the fields above
}

// Recorder aggregates events and writes them as records. It is safe for concurrent use. A nil
// Recorder discards all events.
type Recorder struct {
	opts    Options
	write   writer
	actions *actionQueue

	mu               sync.Mutex // guards the fields below
	anonymous, users *table
	next             time.Time // when run next checks for due records; zero means only on wake
	outgoing         int       // records taken from the table and not written yet
	stats            Stats

	wake  chan struct{}   // signals that a record is due earlier than run expects
	tasks lifecycle.Group // closed under mu; canceling it abandons the writes in progress
}

// New creates a Recorder that writes to nc, the engine's audit connection. Events may be
// recorded before Start.
func New(nc *nats.Conn, opts Options) (*Recorder, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	return newRecorder(streamWriter(js), opts), nil
}

func newRecorder(write writer, opts Options) *Recorder {
	opts = opts.withDefaults()
	return &Recorder{
		opts: opts, write: write, actions: newActionQueue(write, opts),
		anonymous: newTable("records_of_strangers", opts.Anonymous, opts), users: newTable("records_of_users", opts.Users, opts),
		wake: make(chan struct{}, 1),
	}
}

// Record records an event without blocking. An unknown kind becomes KindOther, and long strings
// are truncated.
func (r *Recorder) Record(e Event) {
	if r == nil {
		return
	}
	now := time.Now()
	e = e.sanitize(now)
	if e.Kind.isAction() {
		r.actions.record(e)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Recorded += uint64(e.Count)
	if r.tasks.Closed() {
		r.stats.Lost += uint64(e.Count)
		r.opts.Logger.Warn("security event received after the audit recorder stopped", "kind", string(e.Kind), "reason", e.Reason)
		return
	}
	tbl := r.anonymous
	if e.User != "" {
		tbl = r.users
	}
	due, detailed := tbl.add(now, e)
	if !detailed {
		r.stats.Overflowed += uint64(e.Count)
	}
	if r.next.IsZero() || due.Before(r.next) {
		r.next = due
		pause.Wake(r.wake)
	}
}

// Stats returns the counts since New.
func (r *Recorder) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stats
	s.Open = len(r.anonymous.open) + len(r.users.open) + r.outgoing
	s.Acts = r.actions.snapshot()
	return s
}

// Start starts the writer goroutines. It does not wait for the stream.
func (r *Recorder) Start(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.tasks.Start() {
		return ErrStarted
	}
	r.tasks.Go(r.run)
	r.tasks.Go(func() { r.actions.run(r.tasks.Context()) })
	return nil
}

// Stop writes the pending records until ctx is done or Options.FlushTimeout expires. Records
// that could not be written are logged and counted in the error.
func (r *Recorder) Stop(ctx context.Context) error {
	r.mu.Lock()
	neverStarted := r.tasks.Start()
	first := r.tasks.Close()
	r.mu.Unlock()
	r.actions.stop()
	if neverStarted {
		r.drop(r.takeAll())
		r.actions.dropAll()
	}
	ctx, cancel := context.WithTimeout(ctx, r.opts.FlushTimeout)
	defer cancel()
	_ = r.tasks.Drain(ctx) // lost records are reported below
	if s := r.Stats(); first && s.Lost+s.Acts.Lost > 0 {
		return fmt.Errorf("audit: %d events and %d administrative actions could not be written", s.Lost, s.Acts.Lost)
	}
	return nil
}

// run writes records as they become due. On Stop, it writes all remaining records.
func (r *Recorder) run() {
	for {
		timer := time.NewTimer(r.untilNext())
		select {
		case <-timer.C:
		case <-r.wake:
		case <-r.tasks.Closing():
			timer.Stop()
			r.writeAll(r.takeAll())
			return
		}
		timer.Stop()
		r.writeAll(r.takeDue())
	}
}

// idleWait is how long run sleeps when no record is open.
const idleWait = time.Hour

func (r *Recorder) untilNext() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next.IsZero() {
		return idleWait
	}
	return max(0, time.Until(r.next))
}

func (r *Recorder) takeDue() []Record { return r.take(false) }
func (r *Recorder) takeAll() []Record { return r.take(true) }

func (r *Recorder) take(all bool) []Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	records, next := r.anonymous.take(now, all, nil, time.Time{})
	records, next = r.users.take(now, all, records, next)
	sortByTime(records)
	r.next = next
	r.outgoing = len(records)
	return records
}

// writeAll writes the records sequentially. New events keep aggregating in the table, so a slow
// stream causes fewer records instead of a growing backlog.
func (r *Recorder) writeAll(records []Record) {
	for i, record := range records {
		record.Node = r.opts.Node
		if err := r.writeOne(record); err != nil {
			r.drop(records[i:])
			return
		}
		r.mu.Lock()
		r.stats.Records++
		r.stats.Written += uint64(record.Count)
		r.outgoing--
		r.mu.Unlock()
	}
}

// drop counts the records as lost and logs them.
func (r *Recorder) drop(records []Record) {
	for _, record := range records {
		r.mu.Lock()
		r.stats.Lost += uint64(record.Count)
		r.outgoing--
		r.mu.Unlock()
		r.opts.Logger.Error("a security event could not be written", record.attrs()...)
	}
}

func (r Record) attrs() []any {
	return []any{
		slog.Time("time", r.Time), slog.String("kind", string(r.Kind)), slog.Int("count", r.Count),
		slog.String("user", string(r.User)), slog.String("address", r.Address),
		slog.String("conversation", string(r.Conversation)), slog.String("subject", r.Subject),
		slog.String("limit", r.Limit), slog.String("reason", r.Reason), slog.String("actor", r.Actor),
	}
}
