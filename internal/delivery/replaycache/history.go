package replaycache

import "slices"

// Span holds all statuses of a topic in a range of sequences, in order, as read from the stream.
type Span struct {
	After, UpTo uint64
	Statuses    []Status
	IsAll       bool // the stream has no earlier ones
}

// Extend makes the cache cover earlier statuses, as far as its limits allow. It ignores a span that
// does not reach those that it covers.
//
// It never covers what precedes the last Reset or Invalidate, so a read that began before a purge
// cannot bring statuses back.
func (c *Cache) Extend(span Span) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if !c.open || c.floorLocked() > span.UpTo || c.hasUncoveredLocked() {
		return
	}
	after := span.After
	isAll := span.IsAll
	for _, st := range slices.Backward(span.Statuses) {
		if st.Sequence <= c.base || !c.prependLocked(st) {
			after = st.Sequence
			isAll = false
			break
		}
	}
	for subject, floor := range c.floors {
		c.floors[subject] = min(floor, after)
	}
	c.isAll = c.isAll || isAll
}

// prependLocked adds a status before all others. It returns false if the status does not fit.
func (c *Cache) prependLocked(st Status) bool {
	if st.Sequence > c.floors[st.Subject] {
		return true // its topic adds it, or has done so
	}
	limits := &c.store.limits
	n := c.store.newNodeLocked(st, c)
	if c.bytes+n.bytes() > min(limits.TopicBytes, limits.Bytes) || c.statuses >= limits.TopicStatuses {
		c.store.recycleLocked(n)
		return false
	}
	n.next = c.first
	c.first = n
	if c.last == nil {
		c.last = n
	}
	c.countLocked(n)
	return true
}

// floorLocked returns the sequence after which all subjects are covered.
func (c *Cache) floorLocked() uint64 {
	floor := c.base
	for _, seq := range c.floors {
		floor = max(floor, seq)
	}
	return floor
}

// hasUncoveredLocked reports whether the cache holds a status from before a Skip of its subject.
func (c *Cache) hasUncoveredLocked() bool {
	for n := c.first; n != nil; n = n.next {
		if n.Sequence <= c.floors[n.Subject] {
			return true
		}
	}
	return false
}

// Newest returns the covered statuses, in stream order, that follow the last one that retention has
// removed. first and perSubject are as in Query. isAll is true if the stream has no earlier ones.
func (c *Cache) Newest(first uint64, perSubject int) (statuses []Status, isAll bool) {
	statuses, isAll = c.covered()
	slices.SortFunc(statuses, bySequence)
	counts := map[string]int{}
	for i, st := range slices.Backward(statuses) {
		if st.Sequence < first {
			return statuses[i+1:], true
		}
		if perSubject <= 0 || len(statuses) <= perSubject {
			continue
		}
		counts[st.Subject]++
		if counts[st.Subject] > perSubject {
			return statuses[i+1:], false
		}
	}
	return statuses, isAll
}

func (c *Cache) covered() (statuses []Status, isAll bool) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	floor := c.floorLocked()
	statuses = make([]Status, 0, c.statuses)
	for n := c.first; n != nil; n = n.next {
		if n.Sequence > floor {
			statuses = append(statuses, n.Status)
		}
	}
	return statuses, c.isAll
}
