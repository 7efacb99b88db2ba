package fanout

import (
	"context"
)

// stored is the topics whose messages are in the stream, but for those that are
// about to open.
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

// allOpen returns the topics of now that are subscribed to upstream.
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

// detach has nobody find the topic any more. It is false when it has ended meanwhile,
// or just now, because it was only kept.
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
