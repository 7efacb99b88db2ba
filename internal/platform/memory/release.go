package memory

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// After a burst of activity such as a reconnect storm, the runtime keeps the garbage until the
// next collection, which can be minutes away in an idle process, and then returns it to the OS
// only gradually. To an operator the process appears to have grown permanently.

const (
	// releaseInterval is how often the heap is sampled.
	releaseInterval = 5 * time.Second
	// A collection costs several milliseconds of CPU, so memory is released only if the heap
	// has grown since the last release by at least minReleaseBytes and by 1/minGrowthDivisor of
	// its size.
	minReleaseBytes  = 8 << 20
	minGrowthDivisor = 8
)

// heapStats holds heap statistics in bytes.
type heapStats struct {
	allocated uint64 // cumulative
	resident  uint64 // held from the OS
	live      uint64 // at the last collection
	roots     uint64 // scanned stacks and globals
}

// ReleaseWhenIdle returns unused memory to the OS whenever the process becomes idle. It runs
// until ctx is done.
func ReleaseWhenIdle(ctx context.Context) {
	w := &releasePolicy{}
	for range pause.Ticks(ctx.Done(), releaseInterval) {
		if w.shouldRelease(readHeap()) {
			// Each collection halves oversized goroutine stacks. A login grows a stack to 16 to
			// 32 KiB, but an idle connection needs only 4 KiB.
			runtime.GC()
			runtime.GC()
			debug.FreeOSMemory()
			w.recordRelease(readHeap())
		}
	}
}

// ReleaseAfterStart returns the garbage of a large start. After a crash, nats-server has read every block of
// the store, and the clients that come back leave no idle moment.
func ReleaseAfterStart() {
	const largeHeap = 256 << 20
	if readHeap().resident >= largeHeap {
		debug.FreeOSMemory()
	}
}

// releasePolicy decides when to release memory.
type releasePolicy struct {
	last        heapStats
	minResident uint64 // lowest resident size since the last release
}

// shouldRelease reports whether there is enough memory to release, and whether allocation since
// the last sample was low enough, relative to the live or the dead heap, that it would not be
// needed again immediately.
func (p *releasePolicy) shouldRelease(now heapStats) bool {
	allocated := now.allocated - p.last.allocated
	p.last = now
	p.minResident = min(p.minResident, now.resident)
	dead := now.resident - min(now.live, now.resident)
	return allocated < max(now.live/4, dead/8) && now.resident > p.minResident+max(minReleaseBytes, p.minResident/minGrowthDivisor)
}

// recordRelease records the heap's state after a release.
func (p *releasePolicy) recordRelease(now heapStats) {
	p.last = now
	p.minResident = now.resident
}

// readHeap reads runtime metrics, which does not stop the world.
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
