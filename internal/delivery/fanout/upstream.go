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

// upstreamKey identifies an upstream subscription. queue is the result of upstreamQueue.
type upstreamKey struct{ subject, queue string }

// upstream is a topic together with the NATS subscription that supplies its messages.
type upstream struct {
	*topic.Topic
	set   *upstreamSet
	key   upstreamKey
	group *group // nil outside a queue group
	refs  int    // current and pending subscriptions; guarded by upstreamSet.mu
	// detached is true if the upstream was removed from the set while it still had
	// subscriptions. Guarded by upstreamSet.mu.
	detached bool
	// idleElem is the upstream's element in upstreamSet.idle while it has no subscriptions, and
	// idleUntil is when it expires. Guarded by upstreamSet.mu.
	idleElem  *list.Element
	idleUntil time.Time

	shard   chan shardItem
	opened  chan struct{} // closed when opening has succeeded or openErr is set
	openErr error
	natsSub *nats.Subscription

	check    checkState
	routed   atomic.Bool // whether messages are passed to the topic
	dropping atomic.Bool // messages were dropped because the shard queue was full

	interruptions interruptions

	// The fields below belong to the connection's read loop.
	subjects    []string // interned subjects that the wildcard has matched
	overflowing bool     // the last message was dropped
}

// Leave implements topic.Upstream.
func (u *upstream) Leave() { u.set.leave(u) }

// CheckSoon implements topic.Upstream.
func (u *upstream) CheckSoon() { u.set.checks.Schedule(u) }

// MayCache implements topic.Upstream.
func (u *upstream) MayCache() bool { return !u.set.isPurged(u) }

// Barrier implements topic.Upstream.
func (u *upstream) Barrier(ctx context.Context) error { return u.set.barrier(ctx, u) }

// Opened returns a channel that is closed when opening has finished. Err then reports the
// result.
func (u *upstream) Opened() <-chan struct{} { return u.opened }

// IsOpen reports whether opening has finished, successfully or not.
func (u *upstream) IsOpen() bool {
	select {
	case <-u.opened:
		return true
	default:
		return false
	}
}

// Err returns the error from opening. It is valid once Opened is closed.
func (u *upstream) Err() error { return u.openErr }

// Route starts passing received messages to the topic.
func (u *upstream) Route() { u.routed.Store(true) }

// Unroute makes the upstream discard received messages.
func (u *upstream) Unroute() { u.routed.Store(false) }

// Interest returns the subject and queue group of the NATS subscription.
func (u *upstream) Interest() Interest { return Interest{u.key.subject, u.key.queue} }

// NoteDropping records that messages were dropped and schedules a check.
func (u *upstream) NoteDropping() {
	u.dropping.Store(true)
	u.set.checks.Schedule(u)
}

// WasDropping reports whether messages were dropped since the last call.
func (u *upstream) WasDropping() bool { return u.dropping.CompareAndSwap(true, false) }

// join returns the opened upstream for the subject and the client's queue group, which may be
// empty. The caller holds a reference until it calls Leave. u is the subscribing user, or empty
// if unknown. resumes says whether the caller has a position to continue from.
func (s *upstreamSet) join(ctx context.Context, subject, queue string, u status.UserID, resumes bool) (*upstream, error) {
	f, created, err := s.acquire(upstreamKey{subject, upstreamQueue(queue)}, u)
	if err != nil {
		return nil, err
	}
	if created {
		s.open(f, resumes)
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

// find returns the upstream for the subject without a queue group, or nil.
func (s *upstreamSet) find(subject string) *upstream {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.upstreams[upstreamKey{subject: subject}]
}

// acquire finds or creates an upstream and adds a reference to it.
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
		f.markChecked(f.countInterruptions())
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

// leave releases one reference. After the last one, the upstream is closed or stays idle for
// clients that reconnect.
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

// removeLocked removes the upstream from the set. upstreamSet.mu must be held.
func (s *upstreamSet) removeLocked(f *upstream) {
	delete(s.upstreams, f.key)
	if f.group != nil {
		s.leaveGroupLocked(f)
	}
	s.checks.remove(f)
}

// shardOf returns the queue of the shard that delivers the upstream's messages.
func (s *upstreamSet) shardOf(f *upstream) chan shardItem {
	hash := maphash.Comparable(s.seed, f.key)
	if f.group != nil {
		hash = maphash.Comparable(s.seed, groupOf(f.key.queue, f.key.subject))
	}
	return s.shards[hash%uint64(len(s.shards))]
}

// release ends the NATS subscription of an upstream that has been removed from the set. With
// drain, messages in flight are still received.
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

// FilterSequences returns the entries of last whose subjects match the upstream's subject.
func (u *upstream) FilterSequences(last map[string]uint64) map[string]uint64 {
	matching := map[string]uint64{}
	for subject, seq := range last {
		if natsproto.Matches(u.key.subject, subject) {
			matching[subject] = seq
		}
	}
	return matching
}
