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
	e.isQueued = true
	e.queueIndex = int32(len(*q))
	*q = append(*q, e)
}

func (q *expiryQueue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	e.isQueued = false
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
	s.addDisconnectedLocked(e, now.Add(s.silenceLimit()))
}

// addDisconnectedLocked retains the entry until expiresAt, or until its checkpoints have expired.
func (s *Store) addDisconnectedLocked(e *entry, expiresAt time.Time) {
	s.removeDisconnectedLocked(e)
	e.expiresAt = e.latestExpiry()
	if e.expiresAt.Before(expiresAt) {
		e.expiresAt = expiresAt
	}
	heap.Push(&s.disconnected, e)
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
		if other != e && (victim == e || other.expiresAt.Before(victim.expiresAt)) {
			victim = other
		}
	}
	s.evictLocked(victim)
}

func (s *Store) removeDisconnectedLocked(e *entry) {
	if !e.isQueued {
		return
	}
	heap.Remove(&s.disconnected, int(e.queueIndex))
	userEntries := s.disconnectedByUser[e.key.User]
	delete(userEntries, e)
	if len(userEntries) == 0 {
		delete(s.disconnectedByUser, e.key.User)
	}
}

// evictToFitLocked evicts disconnected entries, the oldest first, until the
// store is within its limits. It reports whether that succeeded.
func (s *Store) evictToFitLocked() bool {
	for s.stats.Bytes > s.opts.MaxBytes || len(s.entries) > s.opts.MaxKeys {
		if len(s.disconnected) == 0 {
			return false
		}
		s.evictLocked(s.disconnected[0])
	}
	return true
}

// maxUnwrittenEvictions limits Store.evicted while the stream is unavailable.
const maxUnwrittenEvictions = 100_000

// evictLocked drops an entry before it expires. Old entries fill the store of any busy
// site, so evicting them is no reason for an alert.
func (s *Store) evictLocked(e *entry) {
	if e.closedRecently(time.Now()) {
		s.stats.Forgotten++
	}
	if e.stored && len(s.evicted) < maxUnwrittenEvictions {
		s.evicted[e.key] = struct{}{}
	}
	s.dropLocked(e)
}

// closedRecently reports whether a disconnected entry had a connection within ReturnWindow.
func (e *entry) closedRecently(now time.Time) bool {
	closedAt := e.expiresAt.Add(-lifetime)
	return now.Sub(closedAt) < ReturnWindow
}

func (s *Store) expireLocked(now time.Time) {
	for len(s.disconnected) > 0 && !s.disconnected[0].expiresAt.After(now) {
		s.dropLocked(s.disconnected[0])
	}
}
