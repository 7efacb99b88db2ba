package checkpoint

import (
	"container/heap"
	"time"
)

// expiryQueue is a heap of entries without an open connection. The first one expires first.
type expiryQueue []*entry

func (q expiryQueue) Len() int           { return len(q) }
func (q expiryQueue) Less(i, j int) bool { return q[i].expiresAt.Before(q[j].expiresAt) }

func (q expiryQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].queueIndex = int32(i)
	q[j].queueIndex = int32(j)
}

func (q *expiryQueue) Push(x any) {
	e := x.(*entry)
	e.queue = q
	e.queueIndex = int32(len(*q))
	*q = append(*q, e)
}

func (q *expiryQueue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	e.queue = nil
	(*q)[last] = nil
	*q = (*q)[:last]
	return e
}

// retainOrDropLocked queues an entry without holders for expiry, or drops it if it is empty. An
// entry with checkpoints in the stream is retained until their deletion has been written.
func (s *Store) retainOrDropLocked(e *entry, now time.Time) {
	if len(e.holders) > 0 {
		return
	}
	if len(e.closedCheckpoints) == 0 && len(e.remote) == 0 && !e.stored {
		s.dropLocked(e)
		return
	}
	ttl := s.opts.Keep
	if len(e.remote) > 0 {
		ttl = s.remoteOpenTTL()
	}
	s.addDisconnectedLocked(e, now.Add(ttl))
}

// addDisconnectedLocked retains the entry until expiresAt, or until its long-lived checkpoints
// have expired.
func (s *Store) addDisconnectedLocked(e *entry, expiresAt time.Time) {
	s.removeDisconnectedLocked(e)
	if longExpiry := e.longLivedExpiry(); longExpiry.Before(expiresAt) {
		e.expiresAt = expiresAt
		heap.Push(&s.shortLived, e)
	} else {
		e.expiresAt = longExpiry
		heap.Push(&s.longLived, e)
	}
	userEntries := s.disconnectedByUser[e.key.User]
	if userEntries == nil {
		userEntries = map[*entry]struct{}{}
		s.disconnectedByUser[e.key.User] = userEntries
	}
	userEntries[e] = struct{}{}
	if len(userEntries) <= s.opts.MaxAwayPerUser {
		return
	}
	victim := e
	for other := range userEntries {
		if other != e && (victim == e || s.evictsBeforeLocked(other, victim)) {
			victim = other
		}
	}
	s.evictLocked(victim)
}

func (s *Store) removeDisconnectedLocked(e *entry) {
	if e.queue == nil {
		return
	}
	heap.Remove(e.queue, int(e.queueIndex))
	userEntries := s.disconnectedByUser[e.key.User]
	delete(userEntries, e)
	if len(userEntries) == 0 {
		delete(s.disconnectedByUser, e.key.User)
	}
}

// evictsBeforeLocked orders entries for eviction. Long-lived ones go first: every page load leaves
// one, and a client that loses one still gets the history.
func (s *Store) evictsBeforeLocked(a, b *entry) bool {
	if a.queue != b.queue {
		return a.queue == &s.longLived
	}
	return a.expiresAt.Before(b.expiresAt)
}

// evictToFitLocked evicts disconnected entries, in the order of evictsBeforeLocked, until the
// store is within its limits. It reports whether that succeeded.
func (s *Store) evictToFitLocked() bool {
	for s.stats.Bytes > s.opts.MaxBytes || len(s.entries) > s.opts.MaxKeys {
		switch {
		case len(s.longLived) > 0:
			s.evictLocked(s.longLived[0])
		case len(s.shortLived) > 0:
			s.evictLocked(s.shortLived[0])
		default:
			return false
		}
	}
	return true
}

// maxUnwrittenEvictions limits Store.evicted while the stream is unavailable.
const maxUnwrittenEvictions = 100_000

// evictLocked drops an entry before it expires. Old long-lived entries fill the store of any busy
// site, so evicting them is no reason for an alert.
func (s *Store) evictLocked(e *entry) {
	if s.closedRecentlyLocked(e, time.Now()) {
		s.stats.Forgotten++
	}
	if e.storedLongLived && len(s.evicted) < maxUnwrittenEvictions {
		s.evicted[e.key] = struct{}{}
	}
	s.dropLocked(e)
}

// closedRecentlyLocked reports whether a disconnected entry had a connection within Options.Keep.
func (s *Store) closedRecentlyLocked(e *entry, now time.Time) bool {
	if e.queue == &s.shortLived {
		return true
	}
	closedAt := e.expiresAt.Add(-s.keep(true))
	return now.Sub(closedAt) < s.opts.Keep
}

func (s *Store) expireLocked(now time.Time) {
	for _, q := range []*expiryQueue{&s.shortLived, &s.longLived} {
		for len(*q) > 0 && !(*q)[0].expiresAt.After(now) {
			s.dropLocked((*q)[0])
		}
	}
}
