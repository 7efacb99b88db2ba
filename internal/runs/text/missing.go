package text

import "maps"

// A run remembers the deltas that a temporary error kept from being stored, until they are
// published again with the same id. It cannot complete before that.

const (
	// maxMissing bounds a run's missing deltas, so that its record fits into a message. It is twice
	// the number that a JetStream client leaves unacknowledged by default.
	maxMissing = 8192
	// unidentified stands for the deltas whose retries cannot be recognized.
	unidentified = 0
)

// Missing maps the hash of a delta's message id to Text.Length at the time of its loss.
type Missing map[uint64]int

// Add records the loss of a delta whose ID may be 0. It reports whether m has changed.
func (m *Missing) Add(t *Text, id uint64) bool {
	_, known := (*m)[id]
	if _, hopeless := (*m)[unidentified]; known || hopeless {
		return false
	}
	if len(*m) >= maxMissing {
		m.Prune(t)
	}
	if len(*m) >= maxMissing {
		id = unidentified
	}
	if *m == nil {
		*m = Missing{}
	}
	(*m)[id] = t.Length
	return true
}

// Prune forgets the deltas that have been stored since, and returns the others.
func (m Missing) Prune(t *Text) Missing {
	maps.DeleteFunc(m, func(id uint64, _ int) bool { return t.Has(id) })
	return m
}

// HasGap reports whether text was appended after the loss of a delta that is still missing.
func (m Missing) HasGap(t *Text) bool {
	for id, length := range m {
		if length < t.Length && !t.Has(id) {
			return true
		}
	}
	return false
}
