package streampos_test

import (
	"math/rand/v2"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

func sequenceAt(p streampos.Position, subject string) uint64 { return max(p.After, p.Seen[subject]) }

func TestLowerWithDifferentEpochsMatchesNoStream(t *testing.T) {
	p, q := streampos.Position{Epoch: "one", After: 7}, streampos.Position{Epoch: "two", After: 7}
	if low := streampos.Lower(p, streampos.Position{Epoch: "one", After: 5}); low.Epoch != "one" || low.After != 5 {
		t.Errorf("same epoch: %+v", low)
	}
	for _, other := range []streampos.Position{q, {After: 7}} {
		if low := streampos.Lower(p, other); low.Epoch == "one" || low.Epoch == "two" || low.Epoch == "" || low.After != 0 {
			t.Errorf("of %+v and %+v: %+v", p, other, low)
		}
	}
}

func TestLowerAndHigherApplyPerSubject(t *testing.T) {
	subjects := []string{"status.c.a", "status.c.b", "status.c.c", "status.c.d"}
	random := func() streampos.Position {
		p := streampos.Position{After: rand.Uint64N(10)}
		for _, subject := range subjects[:rand.IntN(4)] {
			if p.Seen == nil {
				p.Seen = map[string]uint64{}
			}
			p.Seen[subject] = rand.Uint64N(20)
		}
		return p
	}
	for range 10_000 {
		p, q := random(), random()
		low, high := streampos.Lower(p, q), streampos.Higher(p, q)
		for _, subject := range subjects { // the last subject never appears in Seen
			if got, want := sequenceAt(low, subject), min(sequenceAt(p, subject), sequenceAt(q, subject)); got != want {
				t.Fatalf("Lower(%v, %v) = %v: %s is at %d, want %d", p, q, low, subject, got, want)
			}
			if got, want := sequenceAt(high, subject), max(sequenceAt(p, subject), sequenceAt(q, subject)); got != want {
				t.Fatalf("Higher(%v, %v) = %v: %s is at %d, want %d", p, q, high, subject, got, want)
			}
		}
	}
}
