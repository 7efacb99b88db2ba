package upstream

import "time"

// A topic whose last receiver has left is kept for a while, with what it remembers:
// after a cut everybody comes back at once, and a topic that is opened anew has to
// read the stream. It is only kept: who left first gives way to what is wanted.

// keepLocked is false when the topic is not to be kept; Set.mu is held.
func (s *Set) keepLocked(f *Feed) bool {
	if s.opts.Keep <= 0 || s.stopped || !f.IsWhole() {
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

// unkeepLocked: somebody wants the topic again; Set.mu is held.
func (s *Set) unkeepLocked(f *Feed) {
	if f.kept != nil {
		s.kept.Remove(f.kept)
		f.kept = nil
	}
}

// endKeptLocked ends the topic that was left first, and is false when none is kept;
// Set.mu is held.
func (s *Set) endKeptLocked() bool {
	first := s.kept.Front()
	if first == nil {
		return false
	}
	s.endLocked(first.Value.(*Feed))
	return true
}

// endLocked ends a topic that is only kept; Set.mu is held.
func (s *Set) endLocked(f *Feed) {
	s.unkeepLocked(f)
	s.removeLocked(f)
	s.release(f, false) // it is open: this does not wait
}

// EndExpired ends the topics that nobody has come back to.
func (s *Set) EndExpired() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for first := s.kept.Front(); first != nil && !now.Before(first.Value.(*Feed).keptUntil); first = s.kept.Front() {
		s.endKeptLocked()
	}
}

// makeRoom lets go of what is remembered until it fits into its memory again.
func (s *Set) makeRoom() {
	for s.shared.Tails.Over() {
		s.mu.Lock()
		ended := s.endKeptLocked()
		s.mu.Unlock()
		if !ended {
			s.shared.Tails.DropOldest()
		}
	}
}
