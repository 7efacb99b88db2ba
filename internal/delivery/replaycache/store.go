package replaycache

import "sync"

// Limits holds the size limits of a Store.
type Limits struct {
	// Bytes limits all caches together. If it is 0 or less, nothing is cached.
	Bytes int
	// TopicBytes and TopicStatuses limit each cache.
	TopicBytes, TopicStatuses int
}

// Stats holds the current size of a Store.
type Stats struct {
	Statuses int
	Bytes    int // estimated memory use
}

// Store manages the memory shared by the caches of one process. The store and its caches are
// safe for concurrent use, and make no external calls.
type Store struct {
	limits Limits

	mu             sync.Mutex // guards the fields below and those of every Cache
	stats          Stats
	oldest, newest *node // list over all caches, in insertion order
	spare          *node // unused nodes, linked by next
	spares         int
}

// NewStore returns an empty Store.
func NewStore(limits Limits) *Store { return &Store{limits: limits} }

// Stats returns the current size.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// OverLimit reports whether the caches together exceed Limits.Bytes.
func (s *Store) OverLimit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats.Bytes > s.limits.Bytes
}

// DropOldest evicts the oldest status over all caches.
func (s *Store) DropOldest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.oldest != nil {
		s.oldest.cache.dropFirstLocked()
	}
}

// node holds a status, linked into both its cache's list and the store's list.
type node struct {
	Status
	cache        *Cache
	next         *node // in its cache
	older, newer *node // in the store's list
}

// nodeBytes is the memory overhead of a status: the node and the allocator's rounding.
const nodeBytes = 160

func (n *node) bytes() int { return nodeBytes + len(n.Header) + len(n.Data) }

// Nodes are allocated in blocks of nodeAllocBatch, and up to maxSpares freed nodes are reused.
const (
	nodeAllocBatch = 8
	maxSpares      = 1024
)

func (s *Store) newNodeLocked(st Status, t *Cache) *node {
	if s.spare == nil {
		nodes := make([]node, nodeAllocBatch)
		for i := range nodes {
			s.recycleLocked(&nodes[i])
		}
	}
	n := s.spare
	s.spare = n.next
	s.spares--
	*n = node{Status: st, cache: t}
	return n
}

// recycleLocked clears a node and keeps it for reuse. Clearing releases its status, because
// other nodes in the same block may keep the node alive.
func (s *Store) recycleLocked(n *node) {
	*n = node{}
	if s.spares < maxSpares {
		n.next = s.spare
		s.spare = n
		s.spares++
	}
}

func (s *Store) linkLocked(n *node) {
	n.older = s.newest
	if s.newest != nil {
		s.newest.newer = n
	} else {
		s.oldest = n
	}
	s.newest = n
	s.stats.Statuses++
	s.stats.Bytes += n.bytes()
}

func (s *Store) unlinkLocked(n *node) {
	if n.older != nil {
		n.older.newer = n.newer
	} else {
		s.oldest = n.newer
	}
	if n.newer != nil {
		n.newer.older = n.older
	} else {
		s.newest = n.older
	}
	s.stats.Statuses--
	s.stats.Bytes -= n.bytes()
}
