package fanout

import (
	"container/list"
	"context"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// key names an upstream subscription; queue is as upstreamQueue says.
type key struct{ subject, queue string }

// feed is a topic and the one upstream subscription that its messages come by.
type feed struct {
	*topic.Topic
	set   *feedSet
	key   key
	group *group // nil for no queue group
	refs  int    // subscriptions and those about to be; guarded by feedSet.mu
	// detached: it is not in feedSet.feeds any more, though there are subscriptions;
	// guarded by feedSet.mu.
	detached bool
	// kept is its place in feedSet.kept while nobody has it, and it is kept until
	// keptUntil; guarded by feedSet.mu.
	kept      *list.Element
	keptUntil time.Time

	shard    chan arrival
	opened   chan struct{} // closed when upstream is there or openErr set
	openErr  error
	upstream *nats.Subscription

	check    dueState
	routed   atomic.Bool // its messages are passed to the topic
	dropping atomic.Bool // the shard had no room for its messages

	// Of the connection's read loop.
	subjects    []string // that a wildcard has matched
	overflowing bool     // its last message was dropped
}

// Leave implements topic.Upstream.
func (f *feed) Leave() { f.set.leave(f) }

// CheckSoon implements topic.Upstream.
func (f *feed) CheckSoon() { f.set.due.Soon(f) }

// MayRemember implements topic.Upstream.
func (f *feed) MayRemember() bool { return !f.set.isPurged(f) }

// Barrier implements topic.Upstream.
func (f *feed) Barrier(ctx context.Context) error { return f.set.barrier(ctx, f) }

// Opened is closed when the feed is subscribed to upstream and its topic has begun, or
// Err says why not.
func (f *feed) Opened() <-chan struct{} { return f.opened }

// IsOpen is true when it is Opened.
func (f *feed) IsOpen() bool {
	select {
	case <-f.opened:
		return true
	default:
		return false
	}
}

// Err is why the feed could not be opened, once it is Opened.
func (f *feed) Err() error { return f.openErr }

// Route has what comes by the upstream subscription passed to the topic.
func (f *feed) Route() { f.routed.Store(true) }

// Unroute has it lost.
func (f *feed) Unroute() { f.routed.Store(false) }

// Interest is the upstream subscription.
func (f *feed) Interest() Interest { return Interest{f.key.subject, f.key.queue} }

// NoteDropping has the feed checked soon, as messages of it are dropped.
func (f *feed) NoteDropping() {
	f.dropping.Store(true)
	f.set.due.Soon(f)
}

// WasDropping is true once after messages of the feed were dropped.
func (f *feed) WasDropping() bool { return f.dropping.CompareAndSwap(true, false) }

// join returns the feed of the subject and of the browsers' queue group, "" for none, when
// it is opened, with the caller counted in: until Leave. The user is for whom, "" for nobody
// who is known.
func (s *feedSet) join(ctx context.Context, subject, queue string, u status.UserID) (*feed, error) {
	f, created, err := s.acquire(key{subject, upstreamQueue(queue)}, u)
	if err != nil {
		return nil, err
	}
	if created {
		s.open(f)
	}
	select {
	case <-f.opened:
	case <-ctx.Done():
		s.leave(f)
		return nil, ctx.Err()
	}
	if f.openErr != nil {
		s.leave(f)
		return nil, f.openErr
	}
	return f, nil
}

// find returns the feed of the subject, in no queue group, nil if there is none.
func (s *feedSet) find(subject string) *feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.feeds[key{subject: subject}]
}

// acquire finds or makes the feed and counts the caller in.
func (s *feedSet) acquire(k key, u status.UserID) (f *feed, created bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tasks.Closed() {
		return nil, false, ErrStopped
	}
	f = s.feeds[k]
	if f == nil {
		if err := s.mayGroupLocked(k, u); err != nil {
			return nil, false, err
		}
		if err := s.takeRoomLocked(); err != nil {
			return nil, false, err
		}
		f = &feed{set: s, key: k, opened: make(chan struct{})}
		f.Topic = s.shared.New(k.subject, k.queue != "", f)
		switch {
		case k.queue != "":
			s.joinGroupLocked(f, u)
		case f.IsWhole():
			s.due.enter(f)
		}
		f.shard = s.shardOf(f)
		s.feeds[k] = f
		created = true
	}
	f.refs++
	s.unkeepLocked(f)
	return f, created, nil
}

// leave counts one subscription out; with the last one the topic ends, or is kept for
// those who come back.
func (s *feedSet) leave(f *feed) {
	s.mu.Lock()
	f.refs--
	found := s.feeds[f.key] == f
	last := f.refs == 0 && (found || f.detached)
	if found && last {
		if s.keepLocked(f) {
			last = false
		} else {
			s.removeLocked(f)
		}
	}
	s.mu.Unlock()
	if last {
		s.release(f, f.group != nil)
	}
}

// removeLocked has nobody find the topic any more; feedSet.mu is held.
func (s *feedSet) removeLocked(f *feed) {
	delete(s.feeds, f.key)
	if f.group != nil {
		s.leaveGroupLocked(f)
	}
	s.due.forget(f)
}

// shardOf is where the messages of the topic wait.
func (s *feedSet) shardOf(f *feed) chan arrival {
	hash := maphash.Comparable(s.seed, f.key)
	if f.group != nil {
		hash = maphash.Comparable(s.seed, groupOf(f.key.queue, f.key.subject))
	}
	return s.shards[hash%uint64(len(s.shards))]
}

// release ends the upstream subscription of a topic that nobody can reach any more.
// When it is drained, what is on its way from the server still comes.
func (s *feedSet) release(f *feed, drain bool) {
	<-f.opened
	f.End()
	if f.upstream == nil {
		return
	}
	f.Unroute()
	end := f.upstream.Unsubscribe
	if drain {
		end = f.upstream.Drain
	}
	if err := end(); err != nil && !s.nc.IsClosed() {
		s.opts.Logger.Warn("failed to close upstream subscription", "subject", f.key.subject, "error", err)
	}
}

// Own is what is the feed's of the newest sequences that were asked for several.
func (f *feed) Own(last map[string]uint64) map[string]uint64 {
	own := map[string]uint64{}
	for subject, seq := range last {
		if natsproto.Matches(f.key.subject, subject) {
			own[subject] = seq
		}
	}
	return own
}
