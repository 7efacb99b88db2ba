package fanout

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// ChecksAtOnce is how many topics may be checked at a time.
const MaxConcurrentChecks = maxConcurrentChecks

// Take lets m pass as if it had come from upstream for the topic of the subject.
func (f *Fanout) Take(subject string, m *nats.Msg) { Inject(f.Topic(subject), m) }

// Topic is who takes the messages of the subject now, nil for nobody.
func (f *Fanout) Topic(subject string) *Upstream { return f.set.find(subject) }

// Feed is a topic with its upstream subscription.
type Upstream = upstream

// Pass lets messages pass as if they had come from upstream for the topic.
func Inject(t *Upstream, ms ...*nats.Msg) {
	var msgs []*Message
	for _, m := range ms {
		msgs = append(msgs, new(topic.MessageFactory).New(m.Subject, natsproto.AppendFields(nil, m.Header), m.Data))
	}
	t.Receive(msgs...)
}

// Hold has whoever needs the topic wait while do runs.
func WithTopicLocked(t *Upstream, do func()) { t.ResumeCache(0, func() bool { do(); return false }) }

// CheckAll asks for every topic.
func (f *Fanout) CheckAll() { f.set.checks.ScheduleAll() }

// StateChanged has the stream asked anew how it is.
func (f *Fanout) StateChanged() { f.set.stateChanged() }

// Deaf loses what is republished for the topic while do runs.
func (f *Fanout) DropLive(subject string, do func()) error {
	t := f.Topic(subject)
	t.Unroute()
	defer t.Route()
	do()
	return t.Barrier(context.Background())
}
