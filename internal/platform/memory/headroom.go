package memory

import (
	"context"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// By default the runtime collects when allocation equals the live heap. A server with few
// clients has a live heap of 15 MiB, and rejecting the requests of one hostile network
// allocates that much twice a second. Each collection takes about 8 ms, during which statuses
// wait for a processor. A small heap therefore gets extra headroom while it is being collected
// frequently.

const (
	// headroom is how many bytes may be allocated between collections under load. Heaps above
	// 19 MiB keep the default, because it would add less than one gcPercentStep. More headroom
	// fragments the heap: with 32 MiB, the hostile-load benchmark left up to 22 % more memory
	// in use.
	headroom = 24 << 20
	// defaultGCPercent is the runtime's default GOGC. maxGCPercent limits the size of a heap
	// that grows before the next sample.
	defaultGCPercent = 100
	maxGCPercent     = 800
	// gcPercentStep is the minimum change of GOGC, because each change stops the world.
	gcPercentStep = 25
	// paceInterval is how often the heap is sampled. Headroom is added after busySamples
	// consecutive busy samples, because it does not pay off for a short burst, and removed
	// after calmSamples calm ones.
	paceInterval = time.Second
	busySamples  = 2
	calmSamples  = 5
)

// economicalGCPercent applies after Economize.
const economicalGCPercent = 35

var economicalUntil atomic.Pointer[time.Time]

// Economize makes TuneGC trade CPU time for memory for a while. It is for a caller that holds so many
// long-lived objects that doubling the heap between collections would be a waste.
func Economize(d time.Duration) { economicalUntil.Store(new(time.Now().Add(d))) }

// TuneGC raises GOGC for a small heap while the allocation rate is high, and lowers it after
// Economize. It runs until ctx is done. The limit from SetLimit still applies, and it does nothing if
// GOGC is set in the environment.
func TuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(defaultGCPercent)
	p := &pacer{last: readHeap()}
	set := defaultGCPercent
	for range pause.Ticks(ctx.Done(), paceInterval) {
		percent := p.percent(readHeap())
		if until := economicalUntil.Load(); until != nil && time.Now().Before(*until) {
			percent = economicalGCPercent
		}
		if percent != set {
			debug.SetGCPercent(percent)
			set = percent
		}
	}
}

// pacer chooses the GOGC value.
type pacer struct {
	last        heapStats
	busy, calm  int // consecutive samples
	hasHeadroom bool
}

// percent returns the GOGC value to use until the next sample. A heap is busy if it is not
// growing and would, by default, be collected at least every second sample. A growing heap gets
// no headroom, because new clients' long-lived objects would spread across it and pin the
// memory.
func (p *pacer) percent(now heapStats) int {
	scanned := max(now.live+now.roots, 1) // what GOGC is a percentage of
	if now.allocated-p.last.allocated >= scanned/2 && now.live <= p.last.live+scanned/8 {
		p.busy++
		p.calm = 0
	} else {
		p.busy = 0
		p.calm++
	}
	p.last = now
	keepsHeadroom := p.hasHeadroom && p.calm < calmSamples
	p.hasHeadroom = p.busy >= busySamples || keepsHeadroom
	if !p.hasHeadroom {
		return defaultGCPercent
	}
	percent := 100 * headroom / scanned
	return int(min(max(percent-percent%gcPercentStep, defaultGCPercent), maxGCPercent))
}
