package identity

import (
	"slices"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/auth/jwk"
)

// activeKey is a key loaded from a key source.
type activeKey struct {
	*jwk.Key
	// retired is set permanently when the key is removed from its source. Cached tokens that it
	// verified are then invalid.
	retired atomic.Bool
}

// keySource holds an issuer's keys from one origin. Only one goroutine may call replace.
type keySource struct{ current atomic.Pointer[[]*activeKey] }

func (s *keySource) keys() []*activeKey {
	if all := s.current.Load(); all != nil {
		return *all
	}
	return nil
}

// replace sets the source's keys. Unchanged keys keep their activeKey, and removed ones are
// retired.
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

// hasKey reports whether the source has a key with the id, or any key if kid is empty.
func (s *keySource) hasKey(kid string) bool {
	return slices.ContainsFunc(s.keys(), func(h *activeKey) bool { return kid == "" || h.ID() == kid })
}
