package identity

import (
	"crypto/sha256"
	"sync"
	"time"
)

// entryBytes is about what a verified token takes beside its user's id and its own: the key of the
// map, the entry, and the room that a map leaves.
const entryBytes = 256

// verified remembers which tokens were found good, by their hash. A token is verified
// when it logs in, and again for each decision about it.
//
// When the memory is full, what was not asked for since it was half full is dropped:
// two generations, without a list to keep in order.
type tokenCache struct {
	generationBytes int // bytes of one generation

	mu         sync.Mutex // guards what follows
	young, old map[[sha256.Size]byte]cacheEntry
	bytes      int // of young
}

type cacheEntry struct {
	identity Identity
	key      *activeKey
}

func newTokenCache(bytes int) *tokenCache {
	return &tokenCache{generationBytes: bytes / 2, young: map[[sha256.Size]byte]cacheEntry{}}
}

// get is what the token was found to be, if that still holds.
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
