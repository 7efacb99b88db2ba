package memory

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// After a storm of logins, or of anything, the runtime holds what that has left until
// enough is allocated for a collection, which in a quiet process is minutes, and then
// gives it to the system a little at a time. Who runs several services on a machine, or
// watches a container, sees a process that has grown for good.

const (
	// giveBackEvery is how often the heap is looked at.
	releaseInterval = 5 * time.Second
	// worthGivingBack is by how many bytes the heap has to have grown since it was last
	// given back, and by how much of that: a collection costs some ms of a processor.
	minReleaseBytes  = 8 << 20
	minGrowthDivisor = 8
)

// heap is what there is of it, in bytes.
type heapStats struct {
	allocated uint64 // since the start
	resident  uint64 // held of the system
	live      uint64 // at the last collection
	roots     uint64 // stacks and globals, which it has read as well
}

// GiveBack returns memory to the system when the process has become quiet, until the
// context ends.
func ReleaseWhenIdle(ctx context.Context) {
	w := &releasePolicy{}
	for range pause.Ticks(ctx.Done(), releaseInterval) {
		if w.shouldRelease(readHeap()) {
			// Each collection halves the stacks that were deep and are not any more:
			// those of a login are 16 to 32 KiB, and 4 are enough for who waits.
			runtime.GC()
			runtime.GC()
			debug.FreeOSMemory()
			w.recordRelease(readHeap())
		}
	}
}

// heapWatch decides when memory is given back.
type releasePolicy struct {
	last        heapStats
	minResident uint64 // the least that was resident since memory was given back
}

// isWorthIt is true when there is enough to give back, and so little was allocated since
// the last look that what is given back is not taken again at once: little beside what
// lives, or beside what does not.
func (w *releasePolicy) shouldRelease(now heapStats) bool {
	allocated := now.allocated - w.last.allocated
	w.last, w.minResident = now, min(w.minResident, now.resident)
	dead := now.resident - min(now.live, now.resident)
	return allocated < max(now.live/4, dead/8) && now.resident > w.minResident+max(minReleaseBytes, w.minResident/minGrowthDivisor)
}

// given notes what is left.
func (w *releasePolicy) recordRelease(now heapStats) { w.last, w.minResident = now, now.resident }

// readHeap asks the runtime, which stops nothing for it.
func readHeap() heapStats {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/scan/stack:bytes"},
		{Name: "/gc/scan/globals:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return heapStats{allocated: value(0), live: value(1), resident: value(2) + value(3) + value(4), roots: value(5) + value(6)}
}
