package replaycache

import (
	"cmp"
	"slices"
)

// Status is a cached status. It must not be modified after it is added.
type Status struct {
	Subject      string // a literal subject
	Sequence     uint64 // stream sequence; increasing per subject
	Header, Data []byte // opaque to the cache
}

// Query selects the statuses after a position that the stream still retains.
type Query struct {
	// After is the sequence up to which the caller has every status. Seen holds later sequences
	// for individual subjects.
	After uint64
	Seen  map[string]uint64
	// First is the first sequence that the stream retains.
	First uint64
	// PerSubject is the number of statuses that the stream retains per subject; ≤ 0 means
	// unlimited.
	PerSubject int
}

func (p Query) sequenceFor(subject string) uint64 { return max(p.After, p.Seen[subject]) }

// Cache holds the newest statuses of one topic, in the order in which they were added.
type Cache struct {
	store   *Store
	literal string // the topic's subject, or "" if it has wildcards

	// The fields below are guarded by Store.mu.
	first, last *node
	statuses    int
	bytes       int
	open        bool
	base        uint64            // no subject is covered up to this sequence
	floors      map[string]uint64 // the same per subject
	isAll       bool              // the stream has no status before those that are covered
}

// NewCache returns a cache that is closed until Reset is called. literal is the topic's
// subject, or "" if that has wildcards.
func (s *Store) NewCache(literal string) *Cache { return &Cache{store: s, literal: literal} }

// Reset clears and opens the cache. It then covers the statuses after base and, for individual
// subjects, after their floors. The cache takes ownership of floors.
func (c *Cache) Reset(base uint64, floors map[string]uint64) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.clearLocked()
	c.open = true
	c.base = base
	c.floors = floors
	if c.floors == nil {
		c.floors = map[string]uint64{}
	}
}

// Close clears the cache. It stores and serves nothing until the next Reset.
func (c *Cache) Close() {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.clearLocked()
	c.open = false
}

// Add appends a status, evicting the oldest ones if necessary. A status that exceeds the limits
// on its own is not cached.
func (c *Cache) Add(st Status) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if !c.open {
		return
	}
	n := c.store.newNodeLocked(st, c)
	if limits := &c.store.limits; n.bytes() > min(limits.TopicBytes, limits.Bytes) {
		c.store.recycleLocked(n)
		c.clearLocked() // statuses before a gap are of no use
		c.skipLocked(st.Subject, st.Sequence)
		return
	}
	c.pushLocked(n)
	for c.bytes > c.store.limits.TopicBytes || c.statuses > c.store.limits.TopicStatuses {
		c.dropFirstLocked()
	}
}

// Skip records that the cache does not cover the subject up to upTo, because those statuses are
// unavailable or were not added.
func (c *Cache) Skip(subject string, upTo uint64) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if c.open {
		c.skipLocked(subject, upTo)
	}
}

// Invalidate clears the cache and records that it does not cover any subject up to upTo.
func (c *Cache) Invalidate(upTo uint64) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.clearLocked()
	c.base = max(c.base, upTo)
}

// After returns the statuses after the query's position, in stream order. covered is false if
// the cache does not have all of them, or if the stream has since removed some of them.
func (c *Cache) After(p Query) (statuses []Status, covered bool) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if !c.open || p.sequenceFor(c.literal) < c.base {
		return nil, false
	}
	for subject, floor := range c.floors {
		if p.sequenceFor(subject) < floor {
			return nil, false
		}
	}
	missed := 0
	for n := c.first; n != nil; n = n.next {
		if n.Sequence > p.sequenceFor(n.Subject) {
			missed++
		}
	}
	if missed == 0 {
		return nil, true
	}
	statuses = make([]Status, 0, missed)
	for n := c.first; n != nil; n = n.next {
		if n.Sequence > p.sequenceFor(n.Subject) {
			statuses = append(statuses, n.Status)
		}
	}
	if slices.ContainsFunc(statuses, func(st Status) bool { return st.Sequence < p.First }) || exceedsPerSubject(statuses, p.PerSubject) {
		return nil, false
	}
	// Recovered statuses may have been added out of order.
	slices.SortFunc(statuses, bySequence)
	return statuses, true
}

func bySequence(a, b Status) int { return cmp.Compare(a.Sequence, b.Sequence) }

// exceedsPerSubject reports whether a subject has more statuses than the stream retains.
func exceedsPerSubject(statuses []Status, perSubject int) bool {
	if perSubject <= 0 || len(statuses) <= perSubject {
		return false
	}
	counts := map[string]int{}
	for _, st := range statuses {
		counts[st.Subject]++
		if counts[st.Subject] > perSubject {
			return true
		}
	}
	return false
}

func (c *Cache) pushLocked(n *node) {
	if c.last != nil {
		c.last.next = n
	} else {
		c.first = n
	}
	c.last = n
	c.countLocked(n)
}

func (c *Cache) countLocked(n *node) {
	c.statuses++
	c.bytes += n.bytes()
	c.store.linkLocked(n)
}

func (c *Cache) dropFirstLocked() {
	n := c.first
	c.first = n.next
	if c.first == nil {
		c.last = nil
	}
	c.statuses--
	c.bytes -= n.bytes()
	c.store.unlinkLocked(n)
	c.skipLocked(n.Subject, n.Sequence)
	c.store.recycleLocked(n)
}

func (c *Cache) skipLocked(subject string, upTo uint64) {
	c.floors[subject] = max(c.floors[subject], upTo)
	c.isAll = false
}

func (c *Cache) clearLocked() {
	c.isAll = false
	for c.first != nil {
		c.dropFirstLocked()
	}
}
