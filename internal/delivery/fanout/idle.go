package fanout

import "time"

// A topic whose last receiver has left is kept for a while, with what it remembers:
// after a cut everybody comes back at once, and a topic that is opened anew has to
// read the stream. It is only kept: who left first gives way to what is wanted.

// keepLocked is false when the topic is not to be kept; feedSet.mu is held.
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

// unkeepLocked: somebody wants the topic again; feedSet.mu is held.
func (s *upstreamSet) clearIdleLocked(f *upstream) {
	if f.idleElem != nil {
		s.idle.Remove(f.idleElem)
		f.idleElem = nil
	}
}

// endKeptLocked ends the topic that was left first, and is false when none is kept;
// feedSet.mu is held.
func (s *upstreamSet) evictOldestIdleLocked() bool {
	first := s.idle.Front()
	if first == nil {
		return false
	}
	s.evictIdleLocked(first.Value.(*upstream))
	return true
}

// endLocked ends a topic that is only kept; feedSet.mu is held.
func (s *upstreamSet) evictIdleLocked(f *upstream) {
	s.clearIdleLocked(f)
	s.removeLocked(f)
	s.release(f, false) // it is open: this does not wait
}

// endExpired ends the topics that nobody has come back to.
func (s *upstreamSet) evictExpiredIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for first := s.idle.Front(); first != nil && !now.Before(first.Value.(*upstream).idleUntil); first = s.idle.Front() {
		s.evictOldestIdleLocked()
	}
}

// makeRoom lets go of what is remembered until it fits into its memory again.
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
