package memory

import (
	"runtime"
	"runtime/metrics"
	"sync"
)

// To read one old message, nats-server 2.15.3 loads its whole block of up to 8 MiB, and keeps the
// buffer in a pool afterwards. Pooled buffers count as live and raise the next heap goal, so a series
// of reads across many blocks grows the heap by almost all of them.

const (
	// minContainedBytes is how much such reads may allocate before their garbage is collected.
	minContainedBytes = 16 << 20
	// poolCollections is how many collections a buffer needs to enter a sync.Pool and leave it.
	poolCollections = 3
)

var reads readGarbage

// Contain runs one of a series of reads of old messages, and frees their garbage once there is
// much. How much grows with the cost of a collection, so it at most doubles the collector's work.
func Contain(read func()) {
	before, _ := readAllocated()
	read()
	if after, scannable := readAllocated(); reads.add(before, after, scannable) {
		for range poolCollections {
			runtime.GC()
		}
	}
}

// readGarbage counts what the process allocates while any read is running.
type readGarbage struct {
	mu          sync.Mutex // guards the fields below
	bytes       uint64     // since the last collection for them
	countedUpTo uint64     // of all allocated bytes
}

// add takes the bytes allocated before and after a read, and reports whether to collect now.
func (g *readGarbage) add(before, after, scannable uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	before = max(before, g.countedUpTo)
	g.countedUpTo = max(after, g.countedUpTo)
	g.bytes += g.countedUpTo - before
	if g.bytes < max(minContainedBytes, poolCollections*scannable) {
		return false
	}
	g.bytes = 0
	return true
}

// readAllocated returns the bytes allocated so far, and those that a collection has to scan.
func readAllocated() (allocated, scannable uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}
