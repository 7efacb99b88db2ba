package limit

import (
	"slices"
	"time"
)

// maxVisited limits the conversations in a visitedSet.
const maxVisited = 256

// visitedSet holds the conversations in which a connection has made its first change, which is
// free. A full set is cleared at most once per ChangesPeriod. That bounds the free changes even
// under a grant that covers every conversation, which GrantChanges does not limit.
type visitedSet struct {
	enabled       bool
	conversations []string
	since         time.Duration // when the first one was added
}

// ExemptFirstChanges makes the connection's first change in each conversation free.
func (m *ChangeMeter) ExemptFirstChanges() {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.visited.enabled = true
}

// isFirst reports whether a change in the conversation would be free.
func (v *visitedSet) isFirst(at time.Duration, conversation string) bool {
	return v.enabled && !slices.Contains(v.conversations, conversation) && (len(v.conversations) < maxVisited || at-v.since >= ChangesPeriod)
}

// add records a change, and reports whether it was free.
func (v *visitedSet) add(at time.Duration, conversation string) bool {
	if !v.isFirst(at, conversation) {
		return false
	}
	if len(v.conversations) == 0 || len(v.conversations) == maxVisited {
		v.conversations = nil
		v.since = at
	}
	v.conversations = append(v.conversations, conversation)
	return true
}
