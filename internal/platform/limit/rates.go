package limit

import (
	"sync"
	"time"
)

// Rates limits events per second by key, such as upgrades per address (see Network), with a
// burst of one second's worth. A key is stored until its bucket is full again. Beyond
// MaxWindowKeys, the least recently used key is evicted. It is safe for concurrent use.
type Rates[K comparable] struct {
	name Name
	rule Rule

	mu      sync.Mutex // guards buckets
	buckets *lru[K, bucket]
}

// NewRates returns Rates that allow rule.Value events per second for each key.
func NewRates[K comparable](name Name, rule Rule) *Rates[K] {
	return &Rates[K]{name: name, rule: rule, buckets: newLRU[K, bucket]()}
}

// Take tries to take one token for the key.
func (r *Rates[K]) Take(now time.Time, key K) Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bucketLocked(now, key).take(r.name, now, r.rule)
}

// Reserve takes a token for the key and returns how long to wait for it. Requests above the
// rate are delayed in order and never rejected.
func (r *Rates[K]) Reserve(now time.Time, key K) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bucketLocked(now, key).reserve(now, r.rule)
}

func (r *Rates[K]) bucketLocked(now time.Time, key K) *bucket {
	// Remove keys with a full bucket from the front. Any others reach the front within a second.
	r.buckets.evictWhile(func(b *bucket) bool { return b.timeToFull(now) == 0 })
	return r.buckets.use(key)
}

// Len returns the number of stored keys.
func (r *Rates[K]) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.buckets.keys)
}
