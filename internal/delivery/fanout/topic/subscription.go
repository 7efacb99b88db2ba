package topic

import (
	"context"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Subscription is one receiver's subscription to a topic.
type Subscription struct {
	Subject string
	Queue   string
	SID     string // id chosen by the receiver

	receiver   Receiver
	topic      *Topic
	start      streampos.Position // valid if hasStart is true
	hasStart   bool
	catchUp    atomic.Pointer[catchUp]     // replaces the receiver until it is live; then nil
	filter     atomic.Pointer[filterStage] // nil until a filter is set
	text       *textStage                  // nil without text=live
	gate       Gate                        // may be nil
	gateBuffer *gateBuffer                 // nil without a gate, and for a resumable topic
	hasOlder   atomic.Bool
	readFailed bool // ended because the stream could not be read
	index      int  // index in topic.members; guarded by topic.mu
	isMember   bool
	known      deletion // the last one that needs no notice; guarded by topic.order once it is a member
}

// NewSubscription returns a subscription that is not yet a member of a topic.
func NewSubscription(subject, queue, sid string, r Receiver) *Subscription {
	s := &Subscription{Subject: subject, Queue: queue, SID: sid, receiver: r, gate: gateOf(r)}
	if filtered, ok := r.(FilteredReceiver); ok {
		s.installFilter(s.installText(filtered), filtered.Filter(), filtered.Scope())
	}
	return s
}

func (s *Subscription) filterOrReceiver() Receiver {
	if f := s.filter.Load(); f != nil {
		return f
	}
	return s.receiver
}

// Unsubscribe ends the subscription. Only a delivery that is already in progress may still
// reach its receiver. It may be called twice.
func (s *Subscription) Unsubscribe() {
	if s.topic.remove(s) {
		s.topic.upstream.Leave()
	}
}

// Place returns the position up to which s has received every status. ok is false if s has no
// position.
func (s *Subscription) Place() (p streampos.Position, ok bool) {
	p, ok = s.topic.Position()
	// Read these afterwards, because a status is held before the topic counts it as delivered.
	if c := s.catchUp.Load(); c != nil {
		p = *c.position.Load()
		ok = true
	}
	if f := s.filter.Load(); f != nil && ok {
		if held := f.heldFrom.Load(); held != nil {
			p = *held
		}
	}
	if s.text != nil {
		if current := s.text.loading.Load(); current != nil {
			return current.position, ok && !current.isOpening
		}
	}
	return p, ok
}

// Began returns the position at which s started.
func (s *Subscription) Began() (p streampos.Position, ok bool) { return s.start, s.hasStart }

// HasOlder reports whether statuses are stored before those that the subscription's rewind has
// selected, or more runs than text=live has sent. It is valid from the first delivery on.
func (s *Subscription) HasOlder() bool { return s.hasOlder.Load() }

// Live reports whether s has caught up, so that the topic delivers to its receiver directly.
func (s *Subscription) Live() bool { return s.catchUp.Load() == nil }

// WhenCaughtUp calls f once, when the receiver has received the missed statuses or the
// subscription has ended. If that is already the case, f is called synchronously, and otherwise
// in its own goroutine.
func (s *Subscription) WhenCaughtUp(f func()) {
	if c := s.catchUp.Load(); c != nil && c.ctx.Err() == nil {
		context.AfterFunc(c.ctx, f)
		return
	}
	f()
}

// Settle waits until s has received every message that the stream had republished before the
// call, including those that wait for a catch-up, conflation or a load. An error means that the outcome is
// unknown.
func (s *Subscription) Settle(ctx context.Context) error {
	if err := s.settleFilter(ctx); err != nil || s.text == nil {
		return err
	}
	return s.text.awaitLoads(ctx)
}

// settleFilter waits until those messages have left the filter.
func (s *Subscription) settleFilter(ctx context.Context) error {
	if f := s.filter.Load(); f != nil {
		defer f.flush()
	}
	if err := s.topic.upstream.Barrier(ctx); err != nil {
		return err
	}
	c := s.catchUp.Load()
	if c == nil {
		return nil
	}
	select {
	case <-c.ctx.Done(): // caught up or ended
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Unread reports, within Receiver.Ended, whether the subscription ended because the stream
// could not be read. A client that then resumes from its position misses nothing.
func (s *Subscription) Unread() bool { return s.readFailed }

// stop stops the subscription's stages and replay.
func (s *Subscription) stop() {
	if s.gateBuffer != nil {
		s.gateBuffer.stop()
	}
	if s.text != nil {
		s.text.stop()
	}
	if f := s.filter.Load(); f != nil {
		f.stopped.Store(true)
	}
	if c := s.catchUp.Load(); c != nil {
		c.end()
	}
}

// end notifies the receiver that the subscription has ended.
func (s *Subscription) end(reason string) {
	if c := s.catchUp.Load(); c != nil {
		c.Ended(s, reason)
		return
	}
	s.receiver.Ended(s, reason)
}
