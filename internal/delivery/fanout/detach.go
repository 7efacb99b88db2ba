package fanout

import (
	"context"
)

// storedUpstreams returns the open upstreams whose messages are stored in the stream.
func (s *upstreamSet) storedUpstreams() (all []*upstream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.upstreams {
		if f.IsOpen() && f.openErr == nil && f.IsStored() {
			all = append(all, f)
		}
	}
	return all
}

// allOpen waits for the current upstreams to finish opening, and returns those that succeeded.
func (s *upstreamSet) allOpen(ctx context.Context) (all []*upstream, err error) {
	s.mu.Lock()
	topics := make([]*upstream, 0, len(s.upstreams))
	for _, f := range s.upstreams {
		topics = append(topics, f)
	}
	s.mu.Unlock()
	for _, f := range topics {
		select {
		case <-f.opened:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if f.openErr == nil {
			all = append(all, f)
		}
	}
	return all, nil
}

// detach removes the upstream from the set, so that no new subscriber finds it. It returns
// false if the upstream was already removed, or was idle and has now been closed.
func (s *upstreamSet) detach(f *upstream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.upstreams[f.key] != f {
		return false
	}
	if f.idleElem != nil {
		s.evictIdleLocked(f)
		return false
	}
	s.removeLocked(f)
	f.detached = true
	return true
}
