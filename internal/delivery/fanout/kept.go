package fanout

import "time"

// A topic whose last receiver has left is kept for a while, with what it remembers:
// after a cut everybody comes back at once, and a topic that is opened anew has to
// read the stream. It is only kept: who left first gives way to what is wanted.

// keepLocked is false when the topic is not to be kept; feedSet.mu is held.
func (s *feedSet) keepLocked(f *feed) bool {
	if s.opts.Keep <= 0 || s.tasks.Closed() || !f.IsWhole() {
		return false
	}
	if !f.IsOpen() || f.openErr != nil {
		return false
	}
	f.keptUntil = time.Now().Add(s.opts.Keep)
	f.kept = s.kept.PushBack(f)
	for s.kept.Len() > s.opts.MaxKept {
		s.endKeptLocked()
	}
	return f.kept != nil
}

// unkeepLocked: somebody wants the topic again; feedSet.mu is held.
func (s *feedSet) unkeepLocked(f *feed) {
	if f.kept != nil {
		s.kept.Remove(f.kept)
		f.kept = nil
	}
}

// endKeptLocked ends the topic that was left first, and is false when none is kept;
// feedSet.mu is held.
func (s *feedSet) endKeptLocked() bool {
	first := s.kept.Front()
	if first == nil {
		return false
	}
	s.endLocked(first.Value.(*feed))
	return true
}

// endLocked ends a topic that is only kept; feedSet.mu is held.
func (s *feedSet) endLocked(f *feed) {
	s.unkeepLocked(f)
	s.removeLocked(f)
	s.release(f, false) // it is open: this does not wait
}

// endExpired ends the topics that nobody has come back to.
func (s *feedSet) endExpired() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for first := s.kept.Front(); first != nil && !now.Before(first.Value.(*feed).keptUntil); first = s.kept.Front() {
		s.endKeptLocked()
	}
}

// makeRoom lets go of what is remembered until it fits into its memory again.
func (s *feedSet) makeRoom() {
	for s.shared.Tails.Over() {
		s.mu.Lock()
		ended := s.endKeptLocked()
		s.mu.Unlock()
		if !ended {
			s.shared.Tails.DropOldest()
		}
	}
}
