package fanout

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// MaxConcurrentChecks exposes maxConcurrentChecks to tests.
const MaxConcurrentChecks = maxConcurrentChecks

// Take injects m into the subject's topic, as if it had arrived from the server.
func (f *Fanout) Take(subject string, m *nats.Msg) { Inject(f.Topic(subject), m) }

// Topic returns the current upstream for the subject, or nil.
func (f *Fanout) Topic(subject string) *Upstream { return f.set.find(subject) }

// Upstream exposes upstream to tests.
type Upstream = upstream

// Inject passes messages to the topic, as if they had arrived from the server.
func Inject(t *Upstream, ms ...*nats.Msg) {
	var msgs []*Message
	for _, m := range ms {
		msgs = append(msgs, new(topic.MessageFactory).New(m.Subject, natsproto.AppendFields(nil, m.Header), m.Data))
	}
	t.Receive(msgs...)
}

// WithTopicLocked calls do while holding the topic's delivery lock.
func WithTopicLocked(t *Upstream, do func()) { t.ResumeCache(0, func() bool { do(); return false }) }

// CheckAll schedules a check of every topic.
func (f *Fanout) CheckAll() { f.set.checks.ScheduleAll() }

// StateChanged invalidates the cached stream state.
func (f *Fanout) StateChanged() { f.set.stateChanged() }

// DropLive discards the messages republished for the subject's topic while do runs.
func (f *Fanout) DropLive(subject string, do func()) error {
	t := f.Topic(subject)
	t.Unroute()
	defer t.Route()
	do()
	return t.Barrier(context.Background())
}

// NewSweeper returns a function that runs the periodic check of the next buckets.
func (f *Fanout) NewSweeper() func(buckets int) {
	w := &sweeper{set: f.set}
	return func(buckets int) { w.sweep(f.checkEpoch(), buckets) }
}

// NoteFullQueue acts as if the subject's queue had dropped the messages from seq on.
func (f *Fanout) NoteFullQueue(subject string, seq uint64) {
	f.Topic(subject).noteDropFrom(seq)
	f.Topic(subject).NoteDropping()
}

// CheckNow checks the subject's topic.
func (f *Fanout) CheckNow(subject string) error { return f.checkTopics(f.Topic(subject)) }

// SimulateStall makes the last read of the stream state look overdue.
func (f *Fanout) SimulateStall() {
	c := &f.set.contact
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readAt = c.readAt.Add(-2 * c.maxPause)
	f.set.stateChanged()
}

// IsPurging reports whether a deletion has suspended the caching of some topic.
func (f *Fanout) IsPurging() bool {
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	return len(f.set.purged) > 0
}
