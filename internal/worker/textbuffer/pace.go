package textbuffer

import (
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

// maxInterval bounds what any server can ask for.
const maxInterval = time.Second

// Schedule returns the end of the window that begins at a time.
type Schedule func(time.Time) time.Time

// Every returns the schedule for a fixed interval. Its windows end at the same times for all writers.
func Every(interval time.Duration) Schedule {
	return func(now time.Time) time.Time { return windowEnd(now, interval, 0) }
}

// windowEnd keeps the monotonic reading of now, which Truncate would drop.
func windowEnd(now time.Time, interval, offset time.Duration) time.Time {
	shifted := now.Add(-offset)
	return now.Add(interval - shifted.Sub(shifted.Truncate(interval)))
}

// Pace is the interval that a server has last asked a publisher for. The zero value is runop.QuietInterval. It is
// safe for concurrent use.
type Pace struct {
	interval atomic.Int64
	writers  atomic.Uint32
}

// Set takes the server's wish, which is 0 if it has none.
func (p *Pace) Set(interval time.Duration) { p.interval.Store(int64(min(interval, maxInterval))) }

// NewSchedule returns the schedule for another writer. The writers take the slots in turn.
func (p *Pace) NewSchedule() Schedule {
	const slotsPerRound = 60 // a multiple of the slots of each interval up to runop.BusyInterval
	offset := time.Duration(p.writers.Add(1)%slotsPerRound) * runop.MergeSlot
	return func(now time.Time) time.Time {
		return windowEnd(now, max(time.Duration(p.interval.Load()), runop.QuietInterval), offset)
	}
}
