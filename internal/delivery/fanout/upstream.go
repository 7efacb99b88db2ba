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
type upstreamKey struct{ subject, queue string }

// feed is a topic and the one upstream subscription that its messages come by.
type upstream struct {
	*topic.Topic
	set   *upstreamSet
	key   upstreamKey
	group *group // nil for no queue group
	refs  int    // subscriptions and those about to be; guarded by feedSet.mu
	// detached: it is not in feedSet.feeds any more, though there are subscriptions;
	// guarded by feedSet.mu.
	detached bool
	// kept is its place in feedSet.kept while nobody has it, and it is kept until
	// keptUntil; guarded by feedSet.mu.
	idleElem  *list.Element
	idleUntil time.Time

	shard   chan shardItem
	opened  chan struct{} // closed when upstream is there or openErr set
	openErr error
	natsSub *nats.Subscription

	check    checkState
	routed   atomic.Bool // its messages are passed to the topic
	dropping atomic.Bool // the shard had no room for its messages

	// Of the connection's read loop.
	subjects    []string // that a wildcard has matched
	overflowing bool     // its last message was dropped
}

// Leave implements topic.Upstream.
func (f *upstream) Leave() { f.set.leave(f) }

// CheckSoon implements topic.Upstream.
func (f *upstream) CheckSoon() { f.set.checks.Schedule(f) }

// MayRemember implements topic.Upstream.
func (f *upstream) MayCache() bool { return !f.set.isPurged(f) }

// Barrier implements topic.Upstream.
func (f *upstream) Barrier(ctx context.Context) error { return f.set.barrier(ctx, f) }

// Opened is closed when the feed is subscribed to upstream and its topic has begun, or
// Err says why not.
func (f *upstream) Opened() <-chan struct{} { return f.opened }

// IsOpen is true when it is Opened.
func (f *upstream) IsOpen() bool {
	select {
	case <-f.opened:
		return true
	default:
		return false
	}
}

// Err is why the feed could not be opened, once it is Opened.
func (f *upstream) Err() error { return f.openErr }

// Route has what comes by the upstream subscription passed to the topic.
func (f *upstream) Route() { f.routed.Store(true) }

// Unroute has it lost.
func (f *upstream) Unroute() { f.routed.Store(false) }

// Interest is the upstream subscription.
func (f *upstream) Interest() Interest { return Interest{f.key.subject, f.key.queue} }

// NoteDropping has the feed checked soon, as messages of it are dropped.
func (f *upstream) NoteDropping() {
	f.dropping.Store(true)
	f.set.checks.Schedule(f)
}

// WasDropping is true once after messages of the feed were dropped.
func (f *upstream) WasDropping() bool { return f.dropping.CompareAndSwap(true, false) }

// join returns the feed of the subject and of the browsers' queue group, "" for none, when
// it is opened, with the caller counted in: until Leave. The user is for whom, "" for nobody
// who is known.
func (s *upstreamSet) join(ctx context.Context, subject, queue string, u status.UserID) (*upstream, error) {
	f, created, err := s.acquire(upstreamKey{subject, upstreamQueue(queue)}, u)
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
func (s *upstreamSet) find(subject string) *upstream {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.upstreams[upstreamKey{subject: subject}]
}

// acquire finds or makes the feed and counts the caller in.
func (s *upstreamSet) acquire(k upstreamKey, u status.UserID) (f *upstream, created bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tasks.Closed() {
		return nil, false, ErrStopped
	}
	f = s.upstreams[k]
	if f == nil {
		if err := s.checkGroupLimitLocked(k, u); err != nil {
			return nil, false, err
		}
		if err := s.reserveCapacityLocked(); err != nil {
			return nil, false, err
		}
		f = &upstream{set: s, key: k, opened: make(chan struct{})}
		f.Topic = s.shared.NewTopic(k.subject, k.queue != "", f)
		switch {
		case k.queue != "":
			s.joinGroupLocked(f, u)
		case f.IsResumable():
			s.checks.add(f)
		}
		f.shard = s.shardOf(f)
		s.upstreams[k] = f
		created = true
	}
	f.refs++
	s.clearIdleLocked(f)
	return f, created, nil
}

// leave counts one subscription out; with the last one the topic ends, or is kept for
// those who come back.
func (s *upstreamSet) leave(f *upstream) {
	s.mu.Lock()
	f.refs--
	found := s.upstreams[f.key] == f
	isLast := f.refs == 0 && (found || f.detached)
	if found && isLast {
		if s.markIdleLocked(f) {
			isLast = false
		} else {
			s.removeLocked(f)
		}
	}
	s.mu.Unlock()
	if isLast {
		s.release(f, f.group != nil)
	}
}

// removeLocked has nobody find the topic any more; feedSet.mu is held.
func (s *upstreamSet) removeLocked(f *upstream) {
	delete(s.upstreams, f.key)
	if f.group != nil {
		s.leaveGroupLocked(f)
	}
	s.checks.remove(f)
}

// shardOf is where the messages of the topic wait.
func (s *upstreamSet) shardOf(f *upstream) chan shardItem {
	hash := maphash.Comparable(s.seed, f.key)
	if f.group != nil {
		hash = maphash.Comparable(s.seed, groupOf(f.key.queue, f.key.subject))
	}
	return s.shards[hash%uint64(len(s.shards))]
}

// release ends the upstream subscription of a topic that nobody can reach any more.
// When it is drained, what is on its way from the server still comes.
func (s *upstreamSet) release(f *upstream, drain bool) {
	<-f.opened
	f.CloseCache()
	if f.natsSub == nil {
		return
	}
	f.Unroute()
	end := f.natsSub.Unsubscribe
	if drain {
		end = f.natsSub.Drain
	}
	if err := end(); err != nil && !s.nc.IsClosed() {
		s.opts.Logger.Warn("failed to close upstream subscription", "subject", f.key.subject, "error", err)
	}
}

// Own is what is the feed's of the newest sequences that were asked for several.
func (f *upstream) FilterSequences(last map[string]uint64) map[string]uint64 {
	matching := map[string]uint64{}
	for subject, seq := range last {
		if natsproto.Matches(f.key.subject, subject) {
			matching[subject] = seq
		}
	}
	return matching
}
