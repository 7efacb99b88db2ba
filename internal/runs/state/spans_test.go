package state_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/runs/state"
)

func TestSpansContainWhatWasAdded(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var spans state.Spans
		var added []state.Span
		for range 100 {
			first := 1 + random.Uint64N(20_000)
			last := first + random.Uint64N(100)
			spans.Add(first, last)
			added = append(added, state.Span{first, last})
		}
		for _, want := range added {
			if !slices.ContainsFunc(spans, func(s state.Span) bool { return s[0] <= want[0] && want[1] <= s[1] }) {
				t.Fatalf("seed %d: %v lack %v", seed, spans, want)
			}
		}
		for i := 1; i < len(spans); i++ {
			if spans[i][0] <= spans[i-1][1] || i >= 32 {
				t.Fatalf("seed %d: %v overlap, or are too many", seed, spans)
			}
		}
	}
}
