package limit

import (
	"maps"
	"sync"
)

// Counters limits concurrent counts by key, such as connections by user or by address (see
// Network). A key is stored only while its count is positive. Counts from other nodes, set with
// SetRemote, are included. It is safe for concurrent use.
type Counters[K comparable] struct {
	name Name
	rule Rule

	mu     sync.Mutex // guards the fields below
	counts map[K]int
	remote map[K]int
}

// NewCounters returns Counters that allow rule.Value per key.
func NewCounters[K comparable](name Name, rule Rule) *Counters[K] {
	return &Counters[K]{name: name, rule: rule, counts: map[K]int{}, remote: map[K]int{}}
}

// Take increments the key's count unless the Result is Refused. Each successful Take needs one
// Release.
func (c *Counters[K]) Take(key K) Result { return c.TakeWithin(key, c.name, c.rule) }

// TakeWithin is Take for a key that has another limit.
func (c *Counters[K]) TakeWithin(key K, name Name, rule Rule) Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.counts[key]
	v := rule.check(name, n+c.remote[key], 1)
	if !v.Refused() {
		c.counts[key] = n + 1
	}
	return v
}

// Release decrements the key's count. It does nothing if the count is zero.
func (c *Counters[K]) Release(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.counts[key]; n > 1 {
		c.counts[key] = n - 1
		return
	}
	delete(c.counts, key)
}

// SetRemote sets the key's total count on all other nodes.
func (c *Counters[K]) SetRemote(key K, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n > 0 {
		c.remote[key] = n
		return
	}
	delete(c.remote, key)
}

// Local returns the key's count on this node.
func (c *Counters[K]) Local(key K) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[key]
}

// AllLocal returns a copy of this node's counts.
func (c *Counters[K]) AllLocal() map[K]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.counts)
}

// Usage returns the key's current usage.
func (c *Counters[K]) Usage(key K) Usage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Usage{Name: c.name, Limit: c.rule.Value, Used: c.counts[key] + c.remote[key], DryRun: c.rule.DryRun}
}

// Len returns the number of keys with a local count.
func (c *Counters[K]) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.counts)
}
