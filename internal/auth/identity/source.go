package identity

import (
	"slices"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/auth/jwk"
)

// held is a key as long as a source has it.
type held struct {
	*jwk.Key
	// retired is true for ever from when the source has it no longer: what it has
	// verified is not believed any more.
	retired atomic.Bool
}

// source is a place that an issuer's keys come from. Only one goroutine replaces them.
type source struct{ current atomic.Pointer[[]*held] }

func (s *source) keys() []*held {
	if all := s.current.Load(); all != nil {
		return *all
	}
	return nil
}

// replace has the source hold these keys. Those that it held before stay what they are.
func (s *source) replace(keys []*jwk.Key) (added, removed int) {
	before := s.keys()
	now := make([]*held, 0, len(keys))
	for _, k := range keys {
		i := slices.IndexFunc(before, func(h *held) bool { return h.Equal(k) })
		if i >= 0 {
			now = append(now, before[i])
			continue
		}
		now = append(now, &held{Key: k})
		added++
	}
	s.current.Store(&now)
	for _, h := range before {
		if !slices.Contains(now, h) {
			h.retired.Store(true)
			removed++
		}
	}
	return added, removed
}

// knows is true when the source has a key of the id, or any at all for a token that
// names none.
func (s *source) knows(kid string) bool {
	return slices.ContainsFunc(s.keys(), func(h *held) bool { return kid == "" || h.ID() == kid })
}
