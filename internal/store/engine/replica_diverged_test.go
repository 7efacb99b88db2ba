package engine

import (
	"slices"
	"testing"
)

func TestOnlyShrinkingFollowerLogsAreRepaired(t *testing.T) {
	t.Parallel()
	f := follower{account: "A", group: "G", name: "n1", term: 2}
	inNextTerm := f
	inNextTerm.term++
	for _, c := range []struct {
		name      string
		peer      follower
		index     uint64
		truncated bool
	}{
		{"gets on", f, 201, false},
		{"is away", f, 200, false},
		{"drops an entry", f, 199, true},
		{"has lost its data", f, 0, false},
		{"is new to the leader", inNextTerm, 199, false},
	} {
		if got := truncatedFollowers(map[follower]uint64{f: 200}, map[follower]uint64{c.peer: c.index}); slices.Contains(got, c.peer) != c.truncated {
			t.Errorf("one that %s: %v", c.name, got)
		}
	}
}
