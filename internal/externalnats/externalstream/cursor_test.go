package externalstream

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
)

func TestCursorFindsEachMessageWhateverItKnows(t *testing.T) {
	var sparse, dense []uint64
	for i := range uint64(100) {
		sparse = append(sparse, 10+7*i)
		dense = append(dense, 10+i)
	}
	for name, tt := range map[string]struct {
		stored, known []uint64
		maxRoundTrips int
	}{
		"dense":             {dense, nil, 6},
		"sparse":            {sparse, nil, 100},
		"sparse and known":  {sparse, sparse, 6},
		"known with a gap":  {sparse, slices.Concat(sparse[:20], sparse[30:]), 20},
		"of another stream": {dense, sparse, 100},
		"out of order":      {sparse, slices.Concat(sparse[50:], sparse[:50]), 100},
	} {
		c := cursor{next: tt.stored[0], last: slices.Max(tt.stored), width: 2, known: tt.known}
		var got []uint64
		var roundTrips int
		for ; !c.isDone(); roundTrips++ {
			starts := c.starts()
			var found []*message
			for _, start := range starts {
				i, _ := slices.BinarySearch(tt.stored, start)
				found = append(found, &message{Msg: &nats.Msg{}, position: position{seq: tt.stored[i]}})
			}
			for _, m := range c.accept(starts, found) {
				got = append(got, m.position.seq)
			}
		}
		if !slices.Equal(got, tt.stored) || roundTrips > tt.maxRoundTrips {
			t.Errorf("%s: got %v in %d round trips", name, got, roundTrips)
		}
	}
}
