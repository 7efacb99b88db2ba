package identity

import (
	"crypto/sha256"
	"sync"
	"time"
)

// entryBytes estimates the size of a cache entry apart from its user id and token id: the map
// key, the entry and the map's overhead.
const entryBytes = 256

// tokenCache caches verified tokens by their hash, because a token is verified at login and
// again for every authorization decision.
//
// It approximates LRU with two generations instead of a list. When the young generation reaches
// half of the size limit, the old one is dropped.
type tokenCache struct {
	generationBytes int // size limit of one generation

	mu         sync.Mutex // guards the fields below
	young, old map[[sha256.Size]byte]cacheEntry
	bytes      int // size of young
}

type cacheEntry struct {
	identity Identity
	key      *activeKey
}

func newTokenCache(bytes int) *tokenCache {
	return &tokenCache{generationBytes: bytes / 2, young: map[[sha256.Size]byte]cacheEntry{}}
}

// get returns a token's cached identity, unless the token has expired or its key was retired.
func (v *tokenCache) get(token [sha256.Size]byte, now time.Time) (Identity, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	e, present := v.young[token]
	if !present {
		if e, present = v.old[token]; !present {
			return Identity{}, false
		}
		delete(v.old, token)
	}
	if e.key.retired.Load() || !now.Before(e.identity.Expires) {
		v.dropLocked(token, e)
		return Identity{}, false
	}
	v.putLocked(token, e)
	return e.identity, true
}

func (v *tokenCache) put(token [sha256.Size]byte, e cacheEntry) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.putLocked(token, e)
}

func (v *tokenCache) putLocked(token [sha256.Size]byte, e cacheEntry) {
	if _, present := v.young[token]; present {
		return
	}
	if v.bytes += e.bytes(); v.bytes > v.generationBytes {
		v.old, v.young = v.young, map[[sha256.Size]byte]cacheEntry{}
		v.bytes = e.bytes()
	}
	v.young[token] = e
}

func (v *tokenCache) dropLocked(token [sha256.Size]byte, e cacheEntry) {
	if _, present := v.young[token]; present {
		delete(v.young, token)
		v.bytes -= e.bytes()
	}
}

func (e cacheEntry) bytes() int { return entryBytes + len(e.identity.User) + len(e.identity.TokenID) }
