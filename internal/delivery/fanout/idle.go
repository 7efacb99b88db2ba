package fanout

import "time"

// A topic stays open, with its replay cache, for a while after its last receiver has left.
// After a network failure many clients reconnect at once, and reopening a topic requires
// reading the stream. Idle topics are evicted, oldest first, when their resources are needed.

// IdleSubjects returns the subjects of the idle topics.
func (f *Fanout) IdleSubjects() (subjects []string) {
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	for e := f.set.idle.Front(); e != nil; e = e.Next() {
		subjects = append(subjects, e.Value.(*upstream).key.subject)
	}
	return subjects
}

// markIdleLocked adds the upstream to the idle list. It returns false if the upstream should be
// closed instead. upstreamSet.mu must be held.
func (s *upstreamSet) markIdleLocked(f *upstream) bool {
	if s.opts.Keep <= 0 || s.tasks.Closed() || !f.IsResumable() {
		return false
	}
	if !f.IsOpen() || f.openErr != nil {
		return false
	}
	f.idleUntil = time.Now().Add(s.opts.Keep)
	f.idleElem = s.idle.PushBack(f)
	for s.idle.Len() > s.opts.MaxKept {
		s.evictOldestIdleLocked()
	}
	return f.idleElem != nil
}

// clearIdleLocked removes the upstream from the idle list. upstreamSet.mu must be held.
func (s *upstreamSet) clearIdleLocked(f *upstream) {
	if f.idleElem != nil {
		s.idle.Remove(f.idleElem)
		f.idleElem = nil
	}
}

// evictOldestIdleLocked closes the longest idle upstream. It returns false if none is idle.
// upstreamSet.mu must be held.
func (s *upstreamSet) evictOldestIdleLocked() bool {
	first := s.idle.Front()
	if first == nil {
		return false
	}
	s.evictIdleLocked(first.Value.(*upstream))
	return true
}

// evictIdleLocked closes an idle upstream. upstreamSet.mu must be held.
func (s *upstreamSet) evictIdleLocked(f *upstream) {
	s.clearIdleLocked(f)
	s.removeLocked(f)
	s.release(f, false) // does not block, because opening has finished
}

// evictExpiredIdle closes the upstreams that have been idle for Options.Keep.
func (s *upstreamSet) evictExpiredIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for first := s.idle.Front(); first != nil && !now.Before(first.Value.(*upstream).idleUntil); first = s.idle.Front() {
		s.evictOldestIdleLocked()
	}
}

// trimCache evicts idle topics, and then the oldest statuses, until the replay cache is within
// its limit.
func (s *upstreamSet) trimCache() {
	for s.shared.CacheStore.OverLimit() {
		s.mu.Lock()
		ended := s.evictOldestIdleLocked()
		s.mu.Unlock()
		if !ended {
			s.shared.CacheStore.DropOldest()
		}
	}
}
