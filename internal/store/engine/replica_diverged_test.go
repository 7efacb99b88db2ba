package engine

import (
	"slices"
	"testing"
)

func TestOnlyALogThatGetsShorterIsMended(t *testing.T) {
	t.Parallel()
	f := follower{account: "A", group: "G", name: "n1", term: 2}
	inNextTerm := f
	inNextTerm.term++
	for _, c := range []struct {
		name  string
		who   follower
		index uint64
		back  bool
	}{
		{"gets on", f, 201, false},
		{"is away", f, 200, false},
		{"drops an entry", f, 199, true},
		{"has lost its folder", f, 0, false},
		{"is new to the leader", inNextTerm, 199, false},
	} {
		if got := goneBack(map[follower]uint64{f: 200}, map[follower]uint64{c.who: c.index}); slices.Contains(got, c.who) != c.back {
			t.Errorf("one that %s: %v", c.name, got)
		}
	}
}
