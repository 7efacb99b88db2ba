package memory

import (
	"context"
	"os"
	"runtime/debug"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The runtime collects whenever as much was allocated as lives. A server with few browsers
// lives on 15 MiB, which the refusals of one hostile network allocate twice a second; and
// in each collection, some 8 ms, statuses wait for a processor. So a small heap that is
// collected all the time gets room, for as long as that lasts.

const (
	// headroom is how many bytes may be allocated between two collections then. A heap for
	// which that is less than a step more, one above 19 MiB, stays as the runtime has it.
	// What lives on is spread over the room: with 32 MiB a siege left up to 22 % more memory.
	headroom = 24 << 20
	// usualPercent is the runtime's own GOGC. mostPercent bounds what a heap may take that
	// grows before it is looked at again.
	defaultGCPercent = 100
	maxGCPercent     = 800
	// stepPercent is by how much GOGC changes at least, as each change stops the world.
	gcPercentStep = 25
	// paceEvery is how often the heap is looked at. It gets room after busyLooks in a row,
	// as a burst is over before new memory has paid, and loses it after calmLooks.
	paceInterval = time.Second
	busySamples  = 2
	calmSamples  = 5
)

// Pace has a small heap collected less often while much is allocated, until the context
// ends. The bound of Limit holds all the same, and GOGC in the environment goes before.
func TuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(defaultGCPercent)
	p, set := &pacer{last: readHeap()}, defaultGCPercent
	for range pause.Ticks(ctx.Done(), paceInterval) {
		if percent := p.percent(readHeap()); percent != set {
			debug.SetGCPercent(percent)
			set = percent
		}
	}
}

// pacer decides how much room the heap has.
type pacer struct {
	last        heapStats
	busy, calm  int // looks in a row
	hasHeadroom bool
}

// percent is GOGC until the next look. A heap is busy if, without room, it would be collected
// at every second look or more often, and does not grow: what lives on of browsers that come
// would be spread over all the room, and keep it.
func (p *pacer) percent(now heapStats) int {
	scanned := max(now.live+now.roots, 1) // what GOGC is a percentage of
	if now.allocated-p.last.allocated >= scanned/2 && now.live <= p.last.live+scanned/8 {
		p.busy, p.calm = p.busy+1, 0
	} else {
		p.busy, p.calm = 0, p.calm+1
	}
	p.last = now
	if p.hasHeadroom = p.busy >= busySamples || p.hasHeadroom && p.calm < calmSamples; !p.hasHeadroom {
		return defaultGCPercent
	}
	percent := 100 * headroom / scanned
	return int(min(max(percent-percent%gcPercentStep, defaultGCPercent), maxGCPercent))
}
