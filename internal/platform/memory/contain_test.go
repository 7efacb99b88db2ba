package memory

import (
	"runtime"
	"sync"
	"testing"
)

func TestReadsOfOldBlocksDoNotAccumulate(t *testing.T) {
	const blockBytes, blocks = 8 << 20, 25
	var pool sync.Pool
	runtime.GC()
	before := readHeap().live
	for range blocks {
		Contain(func() { pool.Put(new([blockBytes]byte)) })
	}
	var now runtime.MemStats
	runtime.ReadMemStats(&now)
	if now.HeapAlloc > before+minContainedBytes {
		t.Errorf("the heap has grown from %d to %d bytes", before, now.HeapAlloc)
	}
}

func TestGarbageOfReadsIsCollectedOnlyIfWorthIt(t *testing.T) {
	const mib = 1 << 20
	var g readGarbage
	for _, step := range []struct {
		name                     string
		before, after, scannable uint64 // MiB
		want                     bool
	}{
		{"a small read", 0, 10, 1, false},
		{"a concurrent one", 0, 11, 1, false},
		{"one that ends late", 0, 9, 1, false},
		{"one after other work", 500, 501, 1, false},
		{"one that completes the amount", 501, 505, 1, true},
		{"the next", 505, 506, 1, false},
		{"a large one in a large heap", 506, 700, 100, false},
	} {
		if got := g.add(step.before*mib, step.after*mib, step.scannable*mib); got != step.want {
			t.Errorf("%s: got %t", step.name, got)
		}
	}
}
