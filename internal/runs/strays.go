package runs

import (
	"context"
	"hash/maphash"
	"sync"

	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
)

// maxStrays bounds the memory of strays.
const maxStrays = 100_000

var straySeed = maphash.MakeSeed()

// strays remembers the ids that statuses in STATUS name although no such run exists. If a run starts with such an
// id, its deletion must find those statuses too. It is safe for concurrent use.
type strays struct {
	mu         sync.Mutex
	upTo       uint64              // any id may have strays up to this sequence
	ids        map[uint64]struct{} // those that may have later ones
	forgetting map[uint64]struct{} // earlier ids, until upTo covers them
}

func (s *strays) note(k journal.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ids == nil {
		s.ids = map[uint64]struct{}{}
	}
	s.ids[maphash.Comparable(straySeed, k)] = struct{}{}
}

// assumeUpTo records that the statuses up to a sequence are not known.
func (s *strays) assumeUpTo(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.upTo = seq
}

// spansOf returns where a new run may already have statuses.
func (s *strays) spansOf(k journal.Key) (spans state.Spans) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := maphash.Comparable(straySeed, k)
	_, isRecent := s.ids[id]
	_, isEarlier := s.forgetting[id]
	if isRecent || isEarlier {
		return state.Everywhere()
	}
	spans.Add(1, s.upTo)
	return spans
}

// startTrim replaces the ids with a sequence in the background, if they are too many.
func (s *strays) startTrim(ctx context.Context, store *journal.Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ids) < maxStrays || s.forgetting != nil {
		return
	}
	s.forgetting = s.ids
	s.ids = nil
	go func() { // exits when the term ends, at the latest
		seq, err := store.LastSequence(ctx)
		if err != nil {
			seq = state.Everywhere()[0][1] // until the next term or trim
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.upTo = seq
		s.forgetting = nil
	}()
}
