package topic

import (
	"context"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Subscription is one receiver's interest in a topic.
type Subscription struct {
	Subject string
	Queue   string
	SID     string // the receiver's own name for it

	receiver   Receiver
	topic      *Topic
	start      streampos.Position // where it began, if that is known
	hasStart   bool
	catchUp    atomic.Pointer[catchUp]     // stands in for the receiver until it is live; else nil
	filter     atomic.Pointer[filterStage] // stands before the receiver once a filter was set; else nil
	readFailed bool                        // it ends as the stream cannot be read
	index      int                         // place in topic.members while it is one; guarded by topic.mu
	isMember   bool
}

// NewSubscription is one that is no member of a topic yet.
func NewSubscription(subject, queue, sid string, r Receiver) *Subscription {
	s := &Subscription{Subject: subject, Queue: queue, SID: sid, receiver: r}
	if filtered, ok := r.(FilteredReceiver); ok {
		s.installFilter(filtered.Filter())
	}
	return s
}

// Unsubscribe ends the subscription: no message is handed to its receiver after the one
// that may be on its way. Unsubscribing twice is fine.
func (s *Subscription) Unsubscribe() {
	if s.topic.remove(s) {
		s.topic.upstream.Leave()
	}
}

// Place is how far s has been handed everything; not ok: that is not known.
func (s *Subscription) Place() (p streampos.Position, ok bool) {
	if c := s.catchUp.Load(); c != nil {
		p, ok = *c.position.Load(), true
	} else {
		p, ok = s.topic.Position()
	}
	// Read second: a status is held before the topic counts it as handed over.
	if f := s.filter.Load(); f != nil && ok {
		if held := f.heldFrom.Load(); held != nil {
			return *held, true
		}
	}
	return p, ok
}

// Began is the place of s before it was handed anything.
func (s *Subscription) Began() (p streampos.Position, ok bool) { return s.start, s.hasStart }

// Live is true when the topic delivers to the receiver itself: nothing is caught up.
func (s *Subscription) Live() bool { return s.catchUp.Load() == nil }

// WhenCaughtUp calls f once, when the receiver has been handed what it had missed, or the
// subscription has ended: at once if that is so already, else on a goroutine of its own.
func (s *Subscription) WhenCaughtUp(f func()) {
	if c := s.catchUp.Load(); c != nil && c.ctx.Err() == nil {
		context.AfterFunc(c.ctx, f)
		return
	}
	f()
}

// Settle returns when s has been handed all that had come from the stream for its topic
// before the call, also what is held while it catches up or conflates. An error means that it is not
// known.
func (s *Subscription) Settle(ctx context.Context) error {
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
	case <-c.ctx.Done(): // it follows the topic, or has ended
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Unread is true, in Receiver.Ended, when the subscription ends because the stream could not
// be read: who comes back with its place misses nothing.
func (s *Subscription) Unread() bool { return s.readFailed }

// stop ends what is read for the subscription.
func (s *Subscription) stop() {
	if f := s.filter.Load(); f != nil {
		f.stopped.Store(true)
	}
	if c := s.catchUp.Load(); c != nil {
		c.end()
	}
}

// end tells the receiver that the subscription was ended.
func (s *Subscription) end(reason string) {
	if c := s.catchUp.Load(); c != nil {
		c.Ended(s, reason)
		return
	}
	s.receiver.Ended(s, reason)
}
