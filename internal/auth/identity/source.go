package identity

import (
	"slices"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/auth/jwk"
)

// held is a key as long as a source has it.
type activeKey struct {
	*jwk.Key
	// retired is true for ever from when the source has it no longer: what it has
	// verified is not believed any more.
	retired atomic.Bool
}

// source is a place that an issuer's keys come from. Only one goroutine replaces them.
type keySource struct{ current atomic.Pointer[[]*activeKey] }

func (s *keySource) keys() []*activeKey {
	if all := s.current.Load(); all != nil {
		return *all
	}
	return nil
}

// replace has the source hold these keys. Those that it held before stay what they are.
func (s *keySource) replace(keys []*jwk.Key) (added, removed int) {
	before := s.keys()
	next := make([]*activeKey, 0, len(keys))
	for _, k := range keys {
		i := slices.IndexFunc(before, func(h *activeKey) bool { return h.Equal(k) })
		if i >= 0 {
			next = append(next, before[i])
			continue
		}
		next = append(next, &activeKey{Key: k})
		added++
	}
	s.current.Store(&next)
	for _, h := range before {
		if !slices.Contains(next, h) {
			h.retired.Store(true)
			removed++
		}
	}
	return added, removed
}

// knows is true when the source has a key of the id, or any at all for a token that
// names none.
func (s *keySource) hasKey(kid string) bool {
	return slices.ContainsFunc(s.keys(), func(h *activeKey) bool { return kid == "" || h.ID() == kid })
}
