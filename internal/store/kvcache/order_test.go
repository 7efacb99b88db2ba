package kvcache

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestFindReflectsChanges(t *testing.T) {
	v, live, revision := newView(Codec[string]{}, nil), map[string]bool{}, uint64(0)
	random := rand.New(rand.NewPCG(1, 2))
	anyKey := func() string { return fmt.Sprint(random.IntN(4 * scanChunk)) }
	for _, changes := range []int{0, 5, 8 * scanChunk, 1, 300, 0, 4 * maxOrderEdits, 20} {
		for range changes {
			revision++
			key := anyKey()
			e := &Entry[string]{Value: key, State: Live, Revision: revision}
			live[key] = true
			if random.IntN(4) == 0 {
				e.State = Absent
				delete(live, key)
			}
			v.set(key, e)
		}
		for _, after := range []string{"", anyKey()} {
			for _, limit := range []int{0, 3, 4 * scanChunk} {
				match := func(key string) bool { return strings.HasSuffix(key, "7") }
				want := slices.DeleteFunc(slices.Sorted(maps.Keys(live)), func(key string) bool { return key <= after || !match(key) })
				if got := v.find(after, limit, match); !slices.Equal(got, want[:min(limit, len(want))]) {
					t.Fatalf("after %d changes, %d keys above %q are %v", changes, limit, after, got)
				}
			}
		}
	}
}
