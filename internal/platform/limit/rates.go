package limit

import (
	"container/list"
	"sync"
	"time"
)

// Rates limits events per second by key, such as upgrades per address (see Network), with a
// burst of one second's worth. A key is stored until its bucket is full again. Beyond
// MaxWindowKeys, the least recently used key is evicted. It is safe for concurrent use.
type Rates[K comparable] struct {
	name Name
	rule Rule

	mu    sync.Mutex          // guards the fields below
	keys  map[K]*list.Element // of *rate[K]
	order *list.List          // least recently used first
}

type rate[K comparable] struct {
	key K
	b   bucket
}

// NewRates returns Rates that allow rule.Value events per second for each key.
func NewRates[K comparable](name Name, rule Rule) *Rates[K] {
	return &Rates[K]{name: name, rule: rule, keys: map[K]*list.Element{}, order: list.New()}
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
	r.pruneLocked(now)
	e := r.keys[key]
	if e == nil {
		if len(r.keys) >= MaxWindowKeys {
			r.dropLocked(r.order.Front())
		}
		e = r.order.PushBack(&rate[K]{key: key})
		r.keys[key] = e
	}
	r.order.MoveToBack(e)
	return &e.Value.(*rate[K]).b
}

// pruneLocked removes keys with a full bucket from the front of the list. Any others reach the
// front within a second.
func (r *Rates[K]) pruneLocked(now time.Time) {
	for e := r.order.Front(); e != nil && e.Value.(*rate[K]).b.timeToFull(now) == 0; e = r.order.Front() {
		r.dropLocked(e)
	}
}

// Len returns the number of stored keys.
func (r *Rates[K]) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.keys)
}

func (r *Rates[K]) dropLocked(e *list.Element) {
	r.order.Remove(e)
	delete(r.keys, e.Value.(*rate[K]).key)
}
