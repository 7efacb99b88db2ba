package identity

import (
	"crypto/sha256"
	"sync"
	"time"
)

// entryBytes estimates the size of a cache entry apart from its texts: the map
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
func (c *tokenCache) get(token [sha256.Size]byte, now time.Time) (Identity, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, present := c.young[token]
	if !present {
		if e, present = c.old[token]; !present {
			return Identity{}, false
		}
		delete(c.old, token)
	}
	if e.key.retired.Load() || !now.Before(e.identity.Expires) {
		c.dropLocked(token, e)
		return Identity{}, false
	}
	c.putLocked(token, e)
	return e.identity, true
}

func (c *tokenCache) put(token [sha256.Size]byte, e cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(token, e)
}

func (c *tokenCache) putLocked(token [sha256.Size]byte, e cacheEntry) {
	if _, present := c.young[token]; present {
		return
	}
	c.bytes += e.bytes()
	if c.bytes > c.generationBytes {
		c.old = c.young
		c.young = map[[sha256.Size]byte]cacheEntry{}
		c.bytes = e.bytes()
	}
	c.young[token] = e
}

func (c *tokenCache) dropLocked(token [sha256.Size]byte, e cacheEntry) {
	if _, present := c.young[token]; present {
		delete(c.young, token)
		c.bytes -= e.bytes()
	}
}

func (e cacheEntry) bytes() int {
	return entryBytes + len(e.identity.User) + len(e.identity.TokenID) + len(e.identity.Conversations.String())
}
